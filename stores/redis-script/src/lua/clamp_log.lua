-- Repairs a log after the key's clock was moved back: the grants from `now` on become one grant at `now`. Those up to the
-- time `over` have expired by the wrong clock, and stay so. Returns the new value of `field`, and stores it if the call `takes`.
-- A part of read_key.lua, so that only a call that finds a wrong clock creates the function.
function clamp_log(key, field, log, over, now, takes)
  --include read_log.lua
  local chunk, index = first, skip
  --include skip_grants.lua
  local new_first, new_skip, new_sum = chunk, index, sum

  -- The chunk with the first grant from `now` on becomes the last, and is cut off before that grant.
  over = now - 1
  --include skip_grants.lua
  --include read_chunk.lua
  local grants = string.sub(value, head + 1, head + 11 * index)
  if chunk == new_first then
    grants, new_skip = string.sub(grants, 11 * new_skip + 1), 0
  end
  log = pack('>I5I4I4I1', new_sum, new_first, chunk, new_skip) .. grants .. (sum > 0 and pack('>I7I4', now, sum) or '')

  if takes then
    redis.call('HSET', key, field, log)
    for number = first, last - 1 do
      if number < new_first or number >= chunk then
        redis.call('HDEL', key, string.format('%s:%d', field, number))
      end
    end
  end
  return log
end
