-- Sliding window: at most `limit` permits in any span of a window. Its state is 0. It keeps a log of grants, oldest first.
-- The newest ones are in the policy's field. When there are 32, they move to a field of their own, a chunk. So most calls
-- read and write at most two chunks of a long log. With a step, times are rounded down to it, and `window` includes one more.
--
--   a grant             11 bytes, I7I4: time and permits
--   the policy's field  14 bytes, I5I4I4I1: the sum of the log, the numbers of its first and last chunk, and how many grants
--                       of the first are over. Then the grants of the last chunk
--   an earlier chunk    5 bytes, I5: the sum of its grants. Then the grants
--   an empty chunk      5 bytes, I5: how many chunks before it are known to be empty too
--
-- These sizes have no names, because the server would allocate each name that a function uses at every call. For the same
-- reason the steps are included files instead of functions, and `redis.call` is spelled out.
--
-- This file has the check. policy.lua calls it, and also the functions of refund_log.lua and clamp_log.lua.

if not gives_back then
  -- Decides a call for one policy. `log` is the value of its `field`, or empty. `clock` is the time of the key's last
  -- allowed call or the end of its block. `may_deny` is false for a charge.
  -- Returns `left` and `at`, as policy.lua describes them. If the call takes permits, it also returns what the caller has
  -- to store: the new value of the field, and a function that writes other chunks if any have changed.
  function check_log(key, field, log, limit, window, clock, now, cost, may_deny)
    -- Unpack the header into `sum`, `first`, `last` and `skip`. `oldest` is the time of the first grant in `log`.
    --include read_log.lua

    -- Skip the expired grants, so that `chunk`, `index`, `sum` and `oldest` describe those that count.
    -- There are none to skip if `oldest` is the first grant of the whole log and still counts.
    local chunk, index, over = first, skip, now - window
    if first < last or skip > 0 or not oldest or oldest <= over then
      --include skip_grants.lua
    end

    local left = limit - sum - cost
    local exceeds = left < 0
    if exceeds and may_deny then
      -- The call has to wait until enough grants expire. If one permit is missing, that is only the oldest.
      if left == -1 then
        return nil, (oldest or now) + window
      end
      local most = limit - cost
      --include find_expiry.lua
      return nil, expires_at
    end

    -- Grants of one millisecond or step are one entry. None is later than the clock.
    local permits_now = 0
    if now == clock and #log > 14 then
      local time, permits = unpack_numbers('>I7I4', log, #log - 10)
      permits_now = time == now and permits or 0
    end

    local more_at = sum + cost > 0 and (oldest or now) + window or 0
    if exceeds then
      -- A charge can exceed the limit. There are more permits only when the use is below it again.
      left, cost, more_at = 0, math.min(cost, 2 ^ 32 - 1 - sum), now + window
      if cost > 0 and permits_now == 0 then
        --include merge_grants.lua
      end
      if cost < limit then
        local most = limit - cost - 1
        --include find_expiry.lua
        more_at = expires_at
      end
    end

    if cost == 0 then
      return left, more_at
    end
    -- Add the grant, which sets `log` and `write_chunks`.
    --include append_grant.lua
    return left, more_at, log, write_chunks
  end
end
