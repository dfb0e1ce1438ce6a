-- Advances a position in the log past the grants up to the time `over`. A position is a `chunk`, an `index` in it, and the
-- `sum` of the permits from there on. Sets `oldest` to the time of the next grant, if any.
oldest = nil
while true do
  --include read_chunk.lua
  local count = (#value - head) / 11
  -- A log can have a thousand chunks, so one that is skipped entirely is not read grant by grant.
  if index == 0 and chunk < last and count >= 1 and unpack_numbers('>I7', value, #value - 10) <= over then
    index, sum = count, sum - unpack_numbers('>I5', value)
  end
  while index + 1 <= count do
    local time, permits = unpack_numbers('>I7I4', value, head + 11 * index + 1)
    if time > over then
      oldest = time
      break
    end
    index, sum = index + 1, sum - permits
  end
  if oldest then
    break
  elseif chunk >= last then
    sum = 0
    break
  end
  chunk, index = chunk + 1, 0
end
