-- The search for a grant in earlier chunks. A part of refund_log.lua, which creates these functions only if it needs them.

-- Returns the number and value of the last chunk from `low` to `chunk` that has grants, if any. Each empty chunk on the
-- way is made to skip the next one too (path splitting), so that a run of them is not read again and again.
local function skip_empty(key, field, low, chunk)
  local from
  while chunk >= low do
    local value = redis.call('HGET', key, string.format('%s:%d', field, chunk)) or ''
    if #value >= 16 then
      return chunk, value
    end
    local earlier = chunk - 1 - (#value == 5 and unpack_numbers('>I5', value) or 0)
    if from then
      -- A full server may reject this shortcut. It cannot be forced, because the grant has not been found yet.
      redis.pcall('HSET', key, string.format('%s:%d', field, from), pack('>I5', from - 1 - earlier))
    end
    from, chunk = #value == 5 and chunk, earlier
  end
end

-- Returns the number and value of the last chunk from `low` to `high` that starts no later than `time`, by binary search.
local function find_chunk(key, field, low, high, time)
  local found, found_value
  while low <= high do
    local middle = math.floor((low + high) / 2)
    local chunk, value = skip_empty(key, field, low, middle)
    if chunk and unpack_numbers('>I7', value, 6) > time then
      high = chunk - 1
    else
      low, found, found_value = middle + 1, chunk or found, value or found_value
    end
  end
  return found, found_value
end
