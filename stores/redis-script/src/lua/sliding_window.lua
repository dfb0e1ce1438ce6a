
-- Sliding window: at most `limit` permits in any span of a window. Its state is 0. It keeps a log of grants: time and
-- permits, oldest first, 11 bytes each. The newest ones are in the policy's field, after the log's numbers. When there are
-- 32, they move to a field of their own, a chunk. So a call reads and writes at most two chunks of a long log.
local GRANT, BYTES, CHUNK = '>I7I4', 11, 32
local HEAD, HEAD_BYTES = '>I5I4I4I1', 14
local FULL_BYTES = 5

local function grant(grants, index)
  return unpack_numbers(GRANT, grants, index * BYTES + 1)
end

local function chunk_field(log, number)
  return string.format('%s:%.0f', log.field, number)
end

-- Returns the grants of a chunk and the sum of their permits.
local function read_chunk(log, number)
  if number == log.last then
    return log.grants, 0
  end
  local value = call('HGET', log.key, chunk_field(log, number))
  if not value or #value < FULL_BYTES then
    return '', 0
  end
  return string.sub(value, FULL_BYTES + 1), (unpack_numbers('>I5', value))
end

local function write_log(log)
  local numbers = pack(HEAD, log.sum, log.first, log.last, log.skip)
  call('HSET', log.key, log.field, numbers .. log.grants)
end

-- Passes the oldest grants as long as `passes(time, permits)` holds, with the permits of the grant and all later ones.
-- Returns the place of the next grant (its chunk, its index there, and those permits), its time, and the time of the
-- last one that was passed.
local function pass(log, place, passes)
  local number, index, sum, passed = place.chunk, place.index, place.sum, nil
  while true do
    local grants, chunk_sum = read_chunk(log, number)
    local count = math.floor(#grants / BYTES)
    if index == 0 and count > 0 and number < log.last then
      -- A log can have a thousand chunks, so one that is passed as a whole is not read grant by grant.
      local time, permits = grant(grants, count - 1)
      if passes(time, sum - chunk_sum + permits) then
        index, sum, passed = count, sum - chunk_sum, time
      end
    end
    while index < count do
      local time, permits = grant(grants, index)
      if not passes(time, sum) then
        return { chunk = number, index = index, sum = sum }, time, passed
      end
      index, sum, passed = index + 1, sum - permits, time
    end
    if number >= log.last then
      return { chunk = number, index = index, sum = 0 }, nil, passed
    end
    number, index = number + 1, 0
  end
end

-- Returns the place of the oldest grant that still counts, and its time.
local function oldest(log, now)
  local place = { chunk = log.first, index = log.skip, sum = log.sum }
  if log.first == log.last and #log.grants > log.skip * BYTES then
    -- Most calls find that no grant is out since the last one.
    local time = grant(log.grants, log.skip)
    if time + log.window > now then
      return place, time
    end
  end
  return pass(log, place, function(time)
    return time + log.window <= now
  end)
end

local function read_log(key, index, limit, window, is_stored)
  local field = string.char(48 + index)
  local log = { key = key, field = field, window = window, sum = 0, first = 0, last = 0, skip = 0, grants = '' }
  local value = is_stored and call('HGET', key, field)
  if value and #value >= HEAD_BYTES and (#value - HEAD_BYTES) % BYTES == 0 then
    local sum, first, last, skip = unpack_numbers(HEAD, value)
    if sum <= limit and first <= last and last - first <= 100000 then
      log.sum, log.first, log.last, log.skip = sum, first, last, skip
      log.grants = string.sub(value, HEAD_BYTES + 1)
    end
  end
  return log
end

if operation ~= 'r' then
  -- Drops the grants before a place, and adds the permits.
  local function take(log, place, now)
    for number = log.first, place.chunk - 1 do
      call('HDEL', log.key, chunk_field(log, number))
    end
    log.first, log.skip, log.sum = place.chunk, place.index, place.sum + cost
    if log.first == log.last then
      log.grants = log.skip == 0 and log.grants or string.sub(log.grants, log.skip * BYTES + 1)
      log.first, log.last, log.skip = 0, 0, 0
    end
    local count, permits = #log.grants / BYTES, cost
    if count > 0 then
      local time, newest = grant(log.grants, count - 1)
      if time == now then
        log.grants, permits = string.sub(log.grants, 1, -BYTES - 1), newest + cost
      elseif count >= CHUNK then
        local sum = 0
        for index = 0, count - 1 do
          local _, each = grant(log.grants, index)
          sum = sum + each
        end
        call('HSET', log.key, chunk_field(log, log.last), pack('>I5', sum) .. log.grants)
        log.last, log.grants = log.last + 1, ''
      end
    end
    log.grants = log.grants .. pack(GRANT, now, permits)
    write_log(log)
  end

  function sliding_window(limit, window, _, state, clock, now, cost, key, index)
    local log = read_log(key, index, limit, window, state)
    local place, time = oldest(log, now)
    local used = place.sum + cost
    if used > limit then
      local _, _, passed = pass(log, place, function(_, permits)
        return permits > limit - cost
      end)
      return nil, (passed or now) + window
    end
    return limit - used, used == 0 and 0 or (time or now) + window, 0, now + window, clock + window, function()
      take(log, place, now)
    end
  end
else
  function sliding_window(limit, window, _, state, _, now, cost, key, policy)
    local log = read_log(key, policy, limit, window, state)
    if refunded_at + log.window <= now then
      return 0, 0
    end
    for number = log.last, log.first, -1 do
      local grants, sum = read_chunk(log, number)
      for index = #grants / BYTES - 1, 0, -1 do
        local time, permits = grant(grants, index)
        if time < refunded_at then
          return 0, 0
        elseif time == refunded_at then
          local back = math.min(cost, permits)
          local rest = back < permits and pack(GRANT, time, permits - back) or ''
          grants = string.sub(grants, 1, index * BYTES) .. rest .. string.sub(grants, (index + 1) * BYTES + 1)
          log.sum = log.sum - back
          if number == log.last then
            log.grants = grants
          else
            call('HSET', log.key, chunk_field(log, number), pack('>I5', sum - back) .. grants)
          end
          -- The newest grant is always in the policy's field, so that the next one at the same time is added to it.
          while log.grants == '' and log.first < log.last do
            log.grants = read_chunk(log, log.last - 1)
            log.last = log.last - 1
            call('HDEL', log.key, chunk_field(log, log.last))
          end
          write_log(log)
          return back, 0
        end
      end
    end
    return 0, 0
  end
end
