-- Advances a position in the log, a part of sliding_window.lua. A position is a `chunk`, an `index` in it, and the `sum`
-- of the permits from there on. This skips the grants up to the time `over`, and further ones until at most `most` permits
-- are left. Sets `oldest` to the time of the next grant, `passed` to that of the last skipped one, and `passes` to their count.
local passes, passed = 0
oldest = nil
while true do
  local value, head = log, 14
  if chunk < last then
    value, head = call('HGET', key, string.format('%s:%d', field, chunk)) or '', 5
  end
  local count = (#value - head) / 11
  if index == 0 and chunk < last and count >= 1 then
    -- A log can have a thousand chunks, so one that is skipped entirely is not read grant by grant.
    local rest, time, permits = sum - unpack_numbers('>I5', value), unpack_numbers('>I7I4', value, #value - 10)
    if time <= over or rest + permits > most then
      index, sum, passed, passes = count, rest, time, passes + count
    end
  end
  while index + 1 <= count do
    local time, permits = unpack_numbers('>I7I4', value, head + 11 * index + 1)
    if time > over and sum <= most then
      oldest = time
      break
    end
    index, sum, passed, passes = index + 1, sum - permits, time, passes + 1
  end
  if oldest then
    break
  elseif chunk >= last then
    sum = 0
    break
  end
  chunk, index = chunk + 1, 0
end
