-- A test that supplies the time can run slower than its timestamps, so its keys get a longer TTL.
local margin_ms, clock_flag, now_ms = 1000, 0, nil
if has_time == 0 then
  local time = call('TIME')
  local micros = time[2] + 0
  now_ms = time[1] * 1000 + (micros - micros % 1000) / 1000
else
  margin_ms, now_ms = 60000, unpack_numbers('>I7', argument, #argument - 13)
end

local key_count, row_bytes, try_call = #keys, 7 * last_policy + 14, redis.pcall
local last_turn, answers = key_count * times - 1, nil
local takes_one_window = operation == 't' and last_policy == 0 and number == 1
-- A block adds an earlier iteration for each key, which charges 0 at the block's end. It replies like a peek.
for turn = first_turn, last_turn do
  local key, now, cost, takes, may_deny = keys[turn % key_count + 1], now_ms, asked, true, true
  local blocks, is_blocked, block, unclamped, clock, state, answer
  if operation ~= 't' then
    blocks = turn < 0
    takes = blocks or operation == 'c'
    may_deny, is_blocked = not takes, blocks
    if blocks then
      now, cost = math.min(now_ms + given_ms, 2 ^ 52 - 1), 0
    end
  end

  -- The field `s` holds the key's clock and a state for each policy. An unrecognized value counts as a new key.
  local row = try_call('HGET', key, 's')
  if row and #row == row_bytes then
    clock, state = unpack_numbers('>I7i7', row)
  elseif row and row.err then
    if not string.find(row.err, 'WRONGTYPE', 1, true) then
      return row
    elseif takes then
      call('DEL', key)
    end
  end
  if not clock or clock >= 2 ^ 52 then
    row, state, clock = nil, nil, 0
  end
  if now_ms <= clock then
    if now_ms < clock then
      -- The field `b` has the end of the key's last block.
      local ends_block = call('HGET', key, 'b') == string.sub(row, 1, 7)
      is_blocked = blocks or ends_block
      -- The rule for wrong clocks, as in core's wrong_clock.rs. A block lasts up to 366 days.
      if has_time == 0 and not gives_back and clock > now_ms + (ends_block and 31622400000 or 60000) then
        clock_flag = 8
        if 2 * unpack_numbers('>I7', argument, #argument - 13) < now_ms + clock then
          clock_flag, unclamped, clock = 4, clock, ends_block and now_ms + 31622400000 or now_ms
          if takes then
            local ends_at, now, cost, may_deny = clock, clock, 0, false
            for index = 0, last_policy do
              --include policy.lua
              ends_at = math.max(ends_at, ends)
            end
            row, unclamped = pack('>I7', clock) .. string.sub(row, 8), nil
            call('HSET', key, 's', row, 'b', ends_block and string.sub(row, 1, 7) or '')
            call('PEXPIRE', key, string.format('%.0f', ends_at - now_ms + 4096 + margin_ms))
          end
        end
      end
    end
    -- A later clock ends a block. A grant in the millisecond of its end has to say so, in case the time goes back.
    now, block = clock > now and clock or now, now_ms == clock and ''
  end

  -- The most common call is a further grant in the same fixed window. It has no policies to compare, no block to end and no
  -- expiry to set, and skipping those steps saves up to a tenth of its time. Any other outcome is decided again below.
  if takes_one_window and clock < now_ms then
    local left, at, new_state, ends, old_ends
    --include fixed_window.lua
    if left and state and ends == old_ends and at > 0 then
      call('HSET', key, 's', pack('>I7i7', now, new_state))
      answer = write_answer(SHORT, 256 * left + 1, at - now, now)
    end
  end

  if answer then
    -- It is decided.
  elseif takes or operation == 'p' or operation == 'm' or operation == 'b' then
    --include decide.lua
  elseif gives_back then
    local most, new_row = 0, pack('>I7', clock)
    if row then
      for index = 0, last_policy do
        --include policy.lua
        most, new_row = math.max(most, left), new_row .. pack('>i7', new_state)
      end
      call('HSET', key, 's', new_row)
    end
    answer = write_answer(COUNT, most)
  elseif operation == 'u' then
    local index, cost, may_deny = asked, 0, false
    --include policy.lua
    local used = limit - left
    if number == 1 then
      used, at = new_state, ends
    elseif number == 2 then
      used = math.min(math.ceil((limit * window - new_state) / window), 2 ^ 32 - 1)
    elseif left == 0 then
      -- No log reaches this limit, so what is left of it shows the whole sum.
      used = 2 ^ 32 - sliding_window(
        call, pack, unpack_numbers, 2 ^ 32, window, refill, state, clock, now, 0, false, key, index, unclamped)
    end
    local reset_after = (number == 1 or limit > 0) and at > now_ms and at - now_ms or 0
    local flags = (is_blocked and 3 or 1) + clock_flag + (row and 0 or 128)
    answer = write_answer(LONG, 256 * left + 16 * index + flags, reset_after, now, used)
  else
    answer = write_answer(COUNT, call('DEL', key))
  end

  if not blocks then
    if last_turn == 0 then
      return answer
    end
    answers = answers or {}
    answers[turn + 1] = answer
  end
end
return table.concat(answers)
