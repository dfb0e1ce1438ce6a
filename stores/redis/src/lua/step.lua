
local algorithms = { fixed_window or false, token_bucket or false, sliding_window or false }
local policies = {}
for first = position, #argument, 28 do
  local number, limit, window, refill = unpack_numbers('>I7I7I7I7', argument, first)
  local algorithm = algorithms[number]
  policies[#policies + 1] = {
    algorithm = algorithm,
    check = algorithm.check,
    limit = limit,
    window = window,
    refill = refill,
    full = limit * window,
    field = string.char(48 + #policies),
  }
end
local count = #policies

-- A test that gives the time itself can be slower than the times say. So its keys stay longer.
local margin_ms = 60000
if has_time == 0 then
  local time = call('TIME')
  now_ms, margin_ms = time[1] * 1000 + floor(time[2] / 1000), 1000
end

-- The field `s` has the key's clock and a number for each policy. A sliding window has its log in a field of its own, and
-- 0 here.
local NUMBERS = '>I7' .. string.rep('I7', count)
local LENGTH = 7 * (count + 1)

-- The states of the current key, and those that it would have after the call.
local states, changes = {}, {}

-- Reads the states of a key, and returns the time of its last allowed call, or nothing if the key is new. A value that is
-- none of ours counts as a new key.
local function read(key)
  local row = redis.pcall('HGET', key, 's')
  if row and row.err then
    if not string.find(row.err, 'WRONGTYPE', 1, true) then
      error(row.err, 0)
    end
    if operation == 't' then
      call('DEL', key)
    end
    row = false
  end
  local clock
  if row and #row == LENGTH then
    clock, states[1], states[2], states[3], states[4] = unpack_numbers(NUMBERS, row)
    clock = clock < 2 ^ 52 and clock or nil
  end
  for index = 1, count do
    local policy = policies[index]
    if not clock then
      states[index] = policy.algorithm.new(policy, key)
    elseif policy.algorithm == sliding_window then
      states[index] = sliding_window.read(policy, key)
    end
  end
  return clock
end

local function write(key, clock, numbers)
  for index = 1, count do
    if policies[index].algorithm == sliding_window then
      numbers[index] = 0
    end
  end
  call('HSET', key, 's', pack(NUMBERS, clock, unpack(numbers, 1, count)))
end

-- Returns the policy with the fewest permits left: its index, those permits, and when there will be more. If several have
-- as few, it is the one that has so few for the longest time, or else the first. Returns nothing if a policy denies the
-- cost.
local function tightest(clock, now, cost)
  local least, permits, more_at
  for index = 1, count do
    local policy = policies[index]
    local left, more, change = policy.check(policy, states[index], clock, now, cost)
    if not left then
      return
    end
    changes[index] = change
    if not least or left < permits or left == permits and more > more_at then
      least, permits, more_at = index, left, more
    end
  end
  return least, permits, more_at
end

-- Returns the policy that denies the call for the longest time, or else the first, and when it would allow the call.
local function longest_denial(clock, now)
  local longest, latest
  for index, policy in ipairs(policies) do
    if not policy.check(policy, states[index], clock, now, cost) then
      local retry_at = policy.algorithm.retry_at(policy, states[index], clock, now, cost)
      if not longest or retry_at > latest then
        longest, latest = index, retry_at
      end
    end
  end
  return longest, latest
end

-- Returns when a key with these states can be deleted. It is rounded up to four seconds, so that most calls need not set it
-- again.
local function expiry(states, clock)
  local latest = 0
  for index = 1, count do
    local policy = policies[index]
    local ends_at = policy.algorithm.ends_at(policy, states[index], clock)
    latest = ends_at > latest and ends_at or latest
  end
  return latest - latest % 4096 + 4096
end

local function take(key, clock, now)
  local expires_at = expiry(changes, now)
  local is_set = clock > 0 and expiry(states, clock) == expires_at
  for index = 1, count do
    if policies[index].algorithm == sliding_window then
      sliding_window.take(policies[index], changes[index], now)
    end
  end
  write(key, now, changes)
  if not is_set then
    call('PEXPIRE', key, text(expires_at - now_ms + margin_ms))
  end
end

local function refund(key)
  local clock, most = read(key), 0
  if clock then
    for index, policy in ipairs(policies) do
      local back
      back, changes[index] = policy.algorithm.refund(policy, states[index], clock, max(now_ms, clock))
      most = max(most, back)
    end
    write(key, clock, changes)
  end
  return most
end

-- Returns the answer for a key, and whether the key has changed.
local function step(key)
  if operation == 'r' then
    return pack('>I4', refund(key)), true
  elseif operation == 'd' then
    return pack('>I4', call('DEL', key)), true
  end
  local clock = read(key) or 0
  local now = clock > now_ms and clock or now_ms
  local allowed, retry_at, has_changed = 1, now_ms, false
  local policy, permits, more_at = tightest(clock, now, cost)
  if not policy then
    allowed = 0
    policy, permits, more_at = tightest(clock, now, 0)
    policy, retry_at = longest_denial(clock, now)
  elseif operation == 't' then
    take(key, clock, now)
    has_changed = true
  end
  local reset_after = more_at > now_ms and more_at - now_ms or 0
  return pack('>I1I1I4I7I7I7', allowed, policy - 1, permits, reset_after, retry_at - now_ms, now), has_changed
end

local answers = {}
for _, key in ipairs(KEYS) do
  local answer, has_changed = nil, true
  for _ = 1, times do
    if has_changed then
      answer, has_changed = step(key)
    end
    answers[#answers + 1] = answer
  end
end
return table.concat(answers)
