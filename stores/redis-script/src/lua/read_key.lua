-- Reads `key`, and repairs it after a wrong clock if the call `takes`. A part of step.lua and lease_read.lua. Sets `row`,
-- `clock`, `state`, `now`, `is_blocked`, and `block` if a grant has to write the field `b`.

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
        --include clamp_log.lua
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
