local count = (#argument - policies_at + 1) / 28

-- A test that supplies the time can run slower than its timestamps, so its keys get a longer TTL.
local margin_ms, caller_ms, clock_flag = 60000, now_ms, 0
if has_time == 0 then
  local time = call('TIME')
  local micros = time[2] + 0
  now_ms, margin_ms = time[1] * 1000 + (micros - micros % 1000) / 1000, 1000
end

local calls = #keys * times
local answers = calls > 1 and {}
-- A block adds an earlier iteration for each key, which charges 0 at the block's end. It replies like a peek.
for turn = operation == 'b' and -#keys or 0, calls - 1 do
  local key, answer = keys[turn % #keys + 1], nil
  local blocks = turn < 0
  local charges = blocks or operation == 'c'
  local takes = charges or operation == 't'

  -- The field `s` holds the key's clock and a state for each policy. An unrecognized value counts as a new key.
  local row = redis.pcall('HGET', key, 's')
  local clock, first_state
  if row and #row == 7 * (count + 1) then
    clock, first_state = unpack_numbers('>I7i7', row)
  elseif row and row.err then
    if not string.find(row.err, 'WRONGTYPE', 1, true) then
      return row
    elseif takes then
      call('DEL', key)
    end
  end
  if not clock or clock >= 2 ^ 52 then
    row, clock = nil, 0
  end
  -- The field `b` has the end of the key's last block.
  local is_blocked, unclamped = blocks, nil
  if now_ms < clock then
    local ends_block = call('HGET', key, 'b') == string.sub(row, 1, 7)
    is_blocked = blocks or ends_block
    -- The rule for wrong clocks, as in core's wrong_clock.rs. A block lasts up to 366 days.
    if has_time == 0 and not gives_back and clock > now_ms + (ends_block and 31622400000 or 60000) then
      clock_flag = 8
      if 2 * caller_ms < now_ms + clock then
        clock_flag, unclamped, clock = 4, clock, ends_block and now_ms + 31622400000 or now_ms
        if takes then
          local ends_at = clock
          for index = 0, count - 1 do
            local number, limit, window, refill = unpack_numbers('>I7I7I7I7', argument, policies_at + 28 * index)
            local algorithm = number == 1 and fixed_window or number == 2 and token_bucket or sliding_window
            local state = unpack_numbers('>i7', row, 8 + 7 * index)
            local _, _, _, ends = algorithm(limit, window, refill, state, clock, clock, 0, false, key, index, unclamped, true)
            ends_at = math.max(ends_at, ends)
          end
          row, unclamped = pack('>I7', clock) .. string.sub(row, 8), nil
          call('HSET', key, 's', row, 'b', ends_block and string.sub(row, 1, 7) or '')
          call('PEXPIRE', key, string.format('%.0f', ends_at - now_ms + 4096 + margin_ms))
        end
      end
    end
  end
  local now = blocks and math.min(now_ms + given_ms, 2 ^ 52 - 1) or now_ms
  now = clock > now and clock or now

  if operation == 'd' then
    answer = write_answer(COUNT, call('DEL', key))
  elseif gives_back then
    local most, new_row = 0, pack('>I7', clock)
    if row then
      for index = 0, count - 1 do
        local number, limit, window, refill = unpack_numbers('>I7I7I7I7', argument, policies_at + 28 * index)
        local algorithm = number == 1 and fixed_window or number == 2 and token_bucket or sliding_window
        local state = unpack_numbers('>i7', row, 8 + 7 * index)
        local back, new_state = algorithm(limit, window, refill, state, clock, now, asked, false, key, index)
        most, new_row = math.max(most, back), new_row .. pack('>i7', new_state)
      end
      call('HSET', key, 's', new_row)
    end
    answer = write_answer(COUNT, most)
  elseif operation == 'u' then
    local number, limit, window, refill = unpack_numbers('>I7I7I7I7', argument, policies_at + 28 * asked)
    local algorithm = number == 1 and fixed_window or number == 2 and token_bucket or sliding_window
    local state = row and unpack_numbers('>i7', row, 8 + 7 * asked)
    local left, more_at, new_state, ends_at =
      algorithm(limit, window, refill, state, clock, now, 0, false, key, asked, unclamped)
    local used = limit - left
    if number == 1 then
      used, more_at = new_state, ends_at
    elseif number == 2 then
      used = math.min(math.ceil((limit * window - new_state) / window), 2 ^ 32 - 1)
    elseif left == 0 then
      -- No log reaches this limit, so what is left of it shows the whole sum.
      used = 2 ^ 32 - algorithm(2 ^ 32, window, refill, state, clock, now, 0, false, key, asked, unclamped)
    end
    local reset_after = (number == 1 or limit > 0) and math.max(more_at - now_ms, 0) or 0
    answer = write_answer(DECISION, (is_blocked and 3 or 1) + clock_flag, asked, left, reset_after, used, now)
  else
    -- The policy that denies the call for the longest time, or else the first.
    local denier, retry_at = is_blocked and not charges and 0, now
    -- The policy with the fewest permits left. Of several it is the one that has so few for the longest time, or else
    -- the first.
    local tightest, permits, more_at
    -- One more field is written together with the row. `writes` is a chain of the others.
    local new_row, field, value, writes
    local cost, may_deny, ends_at, old_ends_at = blocks and 0 or asked, not charges, 0, 0
    while true do
      for index = 0, count - 1 do
        local number, limit, window, refill = unpack_numbers('>I7I7I7I7', argument, policies_at + 28 * index)
        local algorithm = number == 1 and fixed_window or number == 2 and token_bucket or sliding_window
        local state = row and (index == 0 and first_state or unpack_numbers('>i7', row, 8 + 7 * index))
        local left, at, new_state, ends, old_ends, own_field, own_value, write =
          algorithm(limit, window, refill, state, clock, now, cost, may_deny, key, index, unclamped)
        if left then
          if not tightest or left < permits or left == permits and at > more_at then
            tightest, permits, more_at = index, left, at
          end
          new_row = new_row and new_row .. pack('>i7', new_state) or pack('>I7i7', now, new_state)
          ends_at, old_ends_at = ends > ends_at and ends or ends_at, old_ends > old_ends_at and old_ends or old_ends_at
          if own_field then
            writes = (field or write) and { field = field, value = value, write = write, rest = writes } or writes
            field, value = own_field, own_value
          end
        elseif not denier or at > retry_at then
          denier, retry_at = index, at
        end
      end
      if not denier or cost == 0 then
        break
      elseif cost == 1 then
        permits, more_at = 0, retry_at
        break
      end
      -- A denied call takes nothing, so a second round finds what is left without its cost.
      cost, may_deny, tightest = 0, false, nil
    end

    if takes and not denier then
      while writes do
        if writes.field then
          call('HSET', key, writes.field, writes.value)
        end
        if writes.write then
          writes.write()
        end
        writes = writes.rest
      end
      -- A later clock ends a block. A grant in the millisecond of its end has to say so, in case the time goes back.
      local block = blocks and pack('>I7', now) or now_ms == clock and ''
      if field and block then
        call('HSET', key, 's', new_row, field, value, 'b', block)
      elseif field or block then
        call('HSET', key, 's', new_row, field or 'b', value or block)
      else
        call('HSET', key, 's', new_row)
      end
      -- The expiry is rounded up to four seconds, so that most calls need not set it again.
      ends_at = ends_at - ends_at % 4096
      if clock == 0 or charges or ends_at ~= old_ends_at - old_ends_at % 4096 then
        -- Without a format some servers write 1700000000000 as 1.7e+12.
        call('PEXPIRE', key, string.format('%.0f', ends_at - now_ms + 4096 + margin_ms))
      end
    end
    if is_blocked and permits > 0 then
      permits, more_at = 0, now
    end
    local flags = (denier and 0 or 1) + (is_blocked and 2 or 0) + clock_flag
    local reset_after, retry_after = more_at > now_ms and more_at - now_ms or 0, denier and retry_at - now_ms or 0
    answer = write_answer(DECISION, flags, denier or tightest, permits, reset_after, retry_after, now)
    if denier and answers and #keys == 1 then
      -- The rest of a burst is denied in the same way.
      return table.concat(answers) .. string.rep(answer, calls - turn)
    end
  end

  if not blocks then
    if not answers then
      return answer
    end
    answers[turn + 1] = answer
  end
end
return table.concat(answers)
