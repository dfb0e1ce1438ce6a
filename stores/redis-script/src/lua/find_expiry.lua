-- Sets `expires_at` to when the log will count at most `most` permits. A part of sliding_window.lua. It advances a copy of
-- the position that skip_grants.lua describes, so it has to be included in a block of its own.
local chunk, index, sum, expires_at = chunk, index, sum, now + window
while sum > most and chunk <= last do
  --include read_chunk.lua
  local count = (#value - head) / 11
  -- A chunk that has to expire entirely is not read grant by grant.
  if index == 0 and chunk < last and count >= 1 and sum - unpack_numbers('>I5', value) > most then
    index, sum = count, sum - unpack_numbers('>I5', value)
  end
  while sum > most and index + 1 <= count do
    local time, permits = unpack_numbers('>I7I4', value, head + 11 * index + 1)
    index, sum, expires_at = index + 1, sum - permits, time + window
  end
  chunk, index = chunk + 1, 0
end
