-- Refunds or releases permits in a log, whose layout sliding_window.lua describes.

if gives_back then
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

  -- Takes up to `cost` permits off the unexpired grant at `granted_at`, and returns how many.
  function refund_log(key, field, log, granted_at, cost)
    --include read_log.lua
    local newest, chunk, value = string.sub(log, 15), last, nil
    if not oldest or oldest > granted_at then
      chunk, value = find_chunk(key, field, first, last - 1, granted_at)
    end
    local grants = value and string.sub(value, 6) or chunk and newest or ''
    for at = #grants - 10, chunk == first and 11 * skip + 1 or 1, -11 do
      local time, permits = unpack_numbers('>I7I4', grants, at)
      if time == granted_at then
        local back = math.min(cost, permits)
        local rest = back < permits and pack('>I7I4', time, permits - back) or ''
        grants = string.sub(grants, 1, at - 1) .. rest .. string.sub(grants, at + 11)
        if value then
          overwrite(key, string.format('%s:%d', field, chunk), pack('>I5', unpack_numbers('>I5', value) - back) .. grants)
        else
          newest = grants
        end
        -- The newest grant is always in the policy's field, so that the next one at the same time is added to it.
        while newest == '' and first < last do
          last = last - 1
          local name = string.format('%s:%d', field, last)
          newest = string.sub(redis.call('HGET', key, name) or '', 6)
          redis.call('HDEL', key, name)
        end
        overwrite(key, field, pack('>I5I4I4I1', sum - back, first, last, skip) .. newest)
        return back
      end
    end
    return 0
  end
end
