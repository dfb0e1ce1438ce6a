-- Adds a grant of `cost` permits to `log`, and removes the expired ones before `chunk` and `index`. A part of
-- sliding_window.lua. Another policy may still deny the call, so changes to other fields are left to `write_chunks`.
local grant, write_chunks = pack('>I7I4', now, permits_now + cost), nil
if oldest and not exceeds and chunk == first and index == skip and now > clock and #log < 14 + 32 * 11 then
  -- Most grants are only appended, so the rest of the header stays packed.
  log = pack('>I5', sum + cost) .. string.sub(log, 6) .. grant
else
  local first_kept, from = chunk, 15
  if chunk == last then
    -- A single chunk is left. It loses its expired grants, and the numbers start again.
    from = 15 + 11 * index
    chunk, last, index = 0, 0, 0
  end
  -- The new entry replaces one of the same time.
  local to = permits_now > 0 and -12 or -1
  local grants, full_chunk = string.sub(log, from, to), nil
  if #grants >= 32 * 11 then
    full_chunk, grants, last = grants, '', last + 1
  end
  log = pack('>I5I4I4I1', sum + cost, chunk, last, index) .. grants .. grant

  if full_chunk or first < first_kept then
    function write_chunks()
      for number = first, first_kept - 1 do
        redis.call('HDEL', key, string.format('%s:%d', field, number))
      end
      if full_chunk then
        local permits = 0
        for at = 8, #full_chunk, 11 do
          permits = permits + unpack_numbers('>I4', full_chunk, at)
        end
        redis.call('HSET', key, string.format('%s:%d', field, last - 1), pack('>I5', permits) .. full_chunk)
      end
    end
  end
end
