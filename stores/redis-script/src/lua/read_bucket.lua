-- Reads the bucket `bucket_number`, a part of lease_read.lua and lease.lua. Sets `bucket` to its field, `stored` to its value,
-- and `entries` to the entries from the first live one on. An unrecognized value has none.
local bucket, entries = string.char(105, 48 + bucket_number), ''
local stored = try_call('HGET', key, bucket)
if stored and not stored.err and #stored % 20 == 0 then
  for from = 1, #stored, 20 do
    local time = unpack_numbers('>I7', stored, from + 12)
    if time >= earliest and time <= latest then
      entries = from > 1 and string.sub(stored, from) or stored
      break
    end
  end
end
