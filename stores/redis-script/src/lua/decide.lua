-- Decides one call for `key`, stores what it takes, and sets `answer`. A part of step.lua.

-- `denier` is the policy that denies the call for the longest time, or else the first. `tightest` is the one with the
-- fewest permits left. Of several it is the one that has so few for the longest time, or else the first.
-- One more field is written together with the row. `writes` is a chain of the others.
local denier, retry_at, tightest, permits, more_at, ends_at, old_ends_at, new_row, field, value, writes
if is_blocked and may_deny then
  denier, retry_at = 0, now
end
repeat
  for index = 0, last_policy do
    --include policy.lua
    -- Like a fixed window in step.lua, most grants in a single log have no block to end and no expiry to move.
    if own_value and last_policy + last_turn == 0 and operation == 't' and clock > 0 and clock < now_ms and not write
      and ends - old_ends <= ends % 4096 then
      call('HSET', key, 's', pack('>I7i7', now, 0), own_field, own_value)
      return write_answer(SHORT, 256 * left + 1, at - now, now)
    elseif not left then
      if not denier or at > retry_at then
        denier, retry_at = index, at
      end
    elseif not tightest then
      tightest, permits, more_at, ends_at, old_ends_at = index, left, at, ends, old_ends
      new_row = pack('>I7i7', now, new_state)
    else
      if left < permits or left == permits and at > more_at then
        tightest, permits, more_at = index, left, at
      end
      ends_at, old_ends_at = ends > ends_at and ends or ends_at, old_ends > old_ends_at and old_ends or old_ends_at
      new_row = new_row .. pack('>i7', new_state)
    end
    if own_value then
      writes = (field or write) and { field = field, value = value, write = write, rest = writes } or writes
      field, value = own_field, own_value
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
until false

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
  if blocks then
    block = pack('>I7', now)
  end
  if field and block then
    call('HSET', key, 's', new_row, field, value, 'b', block)
  elseif field or block then
    call('HSET', key, 's', new_row, field or 'b', value or block)
  else
    call('HSET', key, 's', new_row)
  end
  -- The expiry is rounded up to four seconds, so that most calls need not set it again.
  if clock == 0 or not may_deny or ends_at ~= old_ends_at and ends_at - ends_at % 4096 ~= old_ends_at - old_ends_at % 4096 then
    --include expire.lua
  end
end
local flags = clock_flag
if is_blocked then
  flags, permits, more_at = flags + 2, 0, permits > 0 and now or more_at
end
local reset_after = more_at > now_ms and more_at - now_ms or 0
if not denier then
  answer = write_answer(SHORT, 256 * permits + 16 * tightest + flags + 1, reset_after, now)
else
  answer = write_answer(LONG, 256 * permits + 16 * denier + flags, reset_after, now, retry_at - now_ms)
  if times > 1 and key_count == 1 then
    -- The rest of a burst is denied in the same way.
    return table.concat(answers or {}) .. string.rep(answer, times - turn)
  end
end
