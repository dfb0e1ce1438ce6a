
local algorithms = { fixed_window, token_bucket, sliding_window }
local count = (#argument - policies_at + 1) / 28

-- A test that gives the time itself can be slower than the times say. So its keys stay longer.
local margin_ms = 60000
if has_time == 0 then
  local time = call('TIME')
  now_ms, margin_ms = time[1] * 1000 + math.floor(time[2] / 1000), 1000
end

local calls = #keys * times
local answers = calls > 1 and {}
for turn = 0, calls - 1 do
  local key, answer = keys[turn % #keys + 1], nil

  -- The field `s` has the key's clock and a state for each policy. A value that is none of ours counts as a new key.
  local row = redis.pcall('HGET', key, 's')
  if row and row.err then
    if not string.find(row.err, 'WRONGTYPE', 1, true) then
      return row
    elseif operation == 't' then
      call('DEL', key)
    end
  end
  local clock = row and #row == 7 * (count + 1) and unpack_numbers('>I7', row)
  if not clock or clock >= 2 ^ 52 then
    row, clock = nil, 0
  end
  local now = clock > now_ms and clock or now_ms

  if operation == 'd' then
    answer = write_answer(COUNT, call('DEL', key))
  elseif operation == 'r' then
    local most, new_row = 0, pack('>I7', clock)
    if row then
      for index = 0, count - 1 do
        local number, limit, window, refill = unpack_numbers('>I7I7I7I7', argument, policies_at + 28 * index)
        local state = unpack_numbers('>I7', row, 8 + 7 * index)
        local back, new_state = algorithms[number](limit, window, refill, state, clock, now, cost, key, index)
        most, new_row = math.max(most, back), new_row .. pack('>I7', new_state)
      end
      call('HSET', key, 's', new_row)
    end
    answer = write_answer(COUNT, most)
  else
    -- The policy that denies the call for the longest time, or else the first.
    local denier, retry_at
    -- The policy with the fewest permits left. Of several it is the one that has so few for the longest time, or else
    -- the first.
    local tightest, permits, more_at
    local new_row, ends_at, old_ends_at, writes = pack('>I7', now), 0, 0, nil
    -- A denied call takes nothing, so a second round finds what is left without its cost.
    for round = 1, 2 do
      tightest = nil
      for index = 0, count - 1 do
        local number, limit, window, refill = unpack_numbers('>I7I7I7I7', argument, policies_at + 28 * index)
        local state = row and unpack_numbers('>I7', row, 8 + 7 * index)
        local left, at, new_state, ends, old_ends, write =
          algorithms[number](limit, window, refill, state, clock, now, round == 1 and cost or 0, key, index)
        if left then
          if not tightest or left < permits or left == permits and at > more_at then
            tightest, permits, more_at = index, left, at
          end
          new_row = new_row .. pack('>I7', new_state)
          ends_at, old_ends_at = ends > ends_at and ends or ends_at, old_ends > old_ends_at and old_ends or old_ends_at
          writes = write and { write, writes } or writes
        elseif not denier or at > retry_at then
          denier, retry_at = index, at
        end
      end
      if not denier then
        break
      end
    end

    if operation == 't' and not denier then
      while writes do
        writes[1]()
        writes = writes[2]
      end
      call('HSET', key, 's', new_row)
      -- The expiry is rounded up to four seconds, so that most calls need not set it again.
      ends_at = ends_at - ends_at % 4096
      if clock == 0 or ends_at ~= old_ends_at - old_ends_at % 4096 then
        -- Without a format some servers write 1700000000000 as 1.7e+12.
        call('PEXPIRE', key, string.format('%.0f', ends_at + 4096 - now_ms + margin_ms))
      end
    end
    local reset_after, retry_after = more_at > now_ms and more_at - now_ms or 0, denier and retry_at - now_ms or 0
    answer = write_answer(DECISION, denier and 0 or 1, denier or tightest, permits, reset_after, retry_after, now)
    if denier and answers and #keys == 1 then
      -- The rest of a burst is denied in the same way.
      return table.concat(answers) .. string.rep(answer, calls - turn)
    end
  end

  if not answers then
    return answer
  end
  answers[turn + 1] = answer
end
return table.concat(answers)
