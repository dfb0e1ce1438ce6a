-- The script for one lease of one key: put (P), drop (D) or bury (B), as core's `LeaseAction` describes them. It is the
-- concatenation of struct.lua, a file such as binary_id.lua and its encoding, begin.lua, sliding_window.lua, this file,
-- refund_log.lua and lease.lua.
--
-- IDs are spread over 64 fields, the buckets. Each has entries of 20 bytes, oldest first: the ID (12), a time (7), and 255
-- for a tombstone, or else the bucket that the ID's last put has swept (1).

--include read_time.lua
local key, now, takes, row_bytes, try_call = keys[1], now_ms, operation ~= 'D', 14, redis.pcall
local blocks, is_blocked, block, unclamped, clock, state
--include read_key.lua

-- The times of live entries. A later one was written under a wrong clock.
local earliest, latest = now_ms - window + 1, now + 60000

-- Returns a bucket's field, its entries from the first live one on, and whether there were others. An unrecognized value
-- counts as empty.
local function read_bucket(number)
  local field = string.char(105, 48 + number)
  local value = try_call('HGET', key, field)
  if not value or value.err or #value % 20 > 0 then
    return field, '', value
  end
  for from = 1, #value, 20 do
    local time = unpack_numbers('>I7', value, from + 12)
    if time >= earliest and time <= latest then
      return field, from > 1 and string.sub(value, from) or value, from > 1
    end
  end
  return field, '', true
end

local bucket, entries = read_bucket(string.byte(id) % 64)
local found, mark = string.find(entries, id, 1, true), nil
while found and found % 20 ~= 1 do
  found = string.find(entries, id, found + 1, true)
end
if found then
  given_ms, mark = unpack_numbers('>I7I1', entries, found + 12)
  entries = string.sub(entries, 1, found - 1) .. string.sub(entries, found + 20)
end

-- Only an ID with a grant needs the functions for a release.
gives_back = found and mark < 255
