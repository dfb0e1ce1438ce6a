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
-- reason `call`, `pack` and `unpack_numbers` are arguments.

if not gives_back then
  function sliding_window(
    call, pack, unpack_numbers, limit, window, step, state, clock, now, cost, may_deny, key, policy, unclamped, stores)
    if step > 0 then
      clock, now = clock - clock % step, now - now % step
    end
    --include read_log.lua
    local chunk, index, over = first, skip, (unclamped or now) - window
    -- If `oldest` is the first grant of the whole log and still counts, there is nothing to skip.
    if first < last or skip > 0 or not oldest or oldest <= over then
      local most = 2 ^ 32
      --include skip_grants.lua
    end

    local left = limit - sum - cost
    if unclamped then
      -- The log is repaired first.
    elseif left >= 0 then
      -- Most grants are only appended, so the rest of the header stays packed.
      if index == skip and chunk == first and oldest and now > clock and cost > 0 and bytes < 14 + 32 * 11 then
        return left, oldest + window, now + window, clock + window, field,
          pack('>I5', sum + cost) .. string.sub(log, 6) .. pack('>I7I4', now, cost)
      end
    elseif left == -1 and may_deny then
      -- One permit is missing, and the oldest grant frees it.
      return nil, (oldest or now) + window
    end

    -- Only the rare cases below search further, so only they create this function.
    local pass = (left < 0 or unclamped) and function(call, unpack_numbers, key, field, log, last, chunk, index, sum, over, most)
      local oldest
      --include skip_grants.lua
      return chunk, index, sum, oldest, passed, passes
    end
    if unclamped then
      -- The grants from now on become one, and their first chunk becomes the last.
      local new_last, before, later = pass(call, unpack_numbers, key, field, log, last, chunk, index, sum, now - 1, 2 ^ 32)
      local grants = new_last < last and string.sub(call('HGET', key, string.format('%s:%d', field, new_last)), 6)
      grants = string.sub(grants or string.sub(log, 15), 1, 11 * before)
      if new_last == chunk then
        grants, index = string.sub(grants, 11 * index + 1), 0
      end
      log = pack('>I5I4I4I1', sum, chunk, new_last, index) .. grants .. (later > 0 and pack('>I7I4', now, later) or '')
      if stores then
        call('HSET', key, field, log)
        for number = first, last - 1 do
          if number < chunk or number >= new_last then
            call('HDEL', key, string.format('%s:%d', field, number))
          end
        end
      end
      last, oldest = new_last, math.min(oldest or now, now)
    end
    if left < 0 and may_deny then
      oldest = select(5, pass(call, unpack_numbers, key, field, log, last, chunk, index, sum, -1, limit - cost))
      return nil, (oldest or now) + window
    end

    -- Grants of one millisecond or step are one entry. None is later than the clock.
    local same = 0
    if now == clock and #log > 14 then
      local time, permits = unpack_numbers('>I7I4', log, #log - 10)
      same = time == now and permits or 0
    end

    if left < 0 then
      cost = math.min(cost, 2 ^ 32 - 1 - sum)
      -- A log of limit + 65 grants merges two for a new one. They are counted only if there can be so many.
      local most = limit + 65
      local may_be_full = cost > 0 and same == 0 and sum >= most and 32 * (last - chunk + 1) >= most
      if may_be_full
        and select(6, pass(call, unpack_numbers, key, field, log, last, chunk, index, sum, now, 0)) >= most then
        -- The oldest two in the same 64th of the window merge at the later time. Each chunk before them carries its last
        -- grant over to the next, so only the first chunk shrinks. A charge is never denied, so it can write at once.
        local slice, carried, carried_permits = math.ceil(window / 64), '', 0
        for number = chunk, last do
          local name = string.format('%s:%d', field, number)
          local value = number == last and log or call('HGET', key, name) or pack('>I5', 0)
          local head = (number == last and 14 or 5) + (number == chunk and 11 * index or 0)
          local grants, gained, is_merged = carried .. string.sub(value, head + 1), carried_permits, false
          for at = 1, #grants - 21, 11 do
            local time, permits, later, more = unpack_numbers('>I7I4I7I4', grants, at)
            is_merged = later - later % slice <= time
            if is_merged then
              grants = string.sub(grants, 1, at - 1) .. pack('>I7I4', later, permits + more) .. string.sub(grants, at + 22)
              break
            end
          end
          if number == last then
            log = string.sub(log, 1, head) .. grants
            break
          elseif not is_merged then
            grants, carried = string.sub(grants, 1, -12), string.sub(grants, -11)
            carried_permits = unpack_numbers('>I4', carried, 8)
            gained = gained - carried_permits
          end
          call('HSET', key, name, pack('>I5', unpack_numbers('>I5', value) + gained) .. string.sub(value, 6, head) .. grants)
          if is_merged then
            break
          end
        end
      end
      -- There are more permits only when the use is below the limit again.
      oldest = cost < limit
        and select(5, pass(call, unpack_numbers, key, field, log, last, chunk, index, sum, -1, limit - cost - 1))
    end
    sum = sum + cost
    left = sum < limit and limit - sum or 0
    local more_at = sum == 0 and 0 or (oldest or now) + window
    if cost == 0 then
      return left, more_at, now + window, clock + window
    end

    local kept, from = chunk, 15
    if chunk == last then
      from, chunk, last, index = 15 + 11 * index, 0, 0, 0
    end
    local grants, full, write_chunks = string.sub(log, from, same > 0 and -12 or -1), nil, nil
    if #grants >= 32 * 11 then
      full, grants, last = grants, '', last + 1
    end
    if full or first < kept then
      function write_chunks()
        for number = first, kept - 1 do
          call('HDEL', key, string.format('%s:%d', field, number))
        end
        if full then
          local permits = 0
          for at = 8, #full, 11 do
            permits = permits + unpack_numbers('>I4', full, at)
          end
          call('HSET', key, string.format('%s:%d', field, last - 1), pack('>I5', permits) .. full)
        end
      end
    end
    log = pack('>I5I4I4I1', sum, chunk, last, index) .. grants .. pack('>I7I4', now, same + cost)
    return left, more_at, now + window, clock + window, field, log, write_chunks
  end
else
  -- Returns the number and value of the last chunk from `low` to `chunk` that has grants, if any. Each empty chunk on the
  -- way is made to skip the next one too (path splitting), so that a run of them is not read again and again.
  local function skip_empty(key, field, low, chunk)
    local from
    while chunk >= low do
      local value = call('HGET', key, string.format('%s:%d', field, chunk)) or ''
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

  function sliding_window(call, pack, unpack_numbers, _, window, step, state, _, now, cost, _, key, policy)
    local granted_at = step > 0 and given_ms - given_ms % step or given_ms
    if granted_at <= now - window then
      return 0
    end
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
          newest = string.sub(call('HGET', key, name) or '', 6)
          call('HDEL', key, name)
        end
        overwrite(key, field, pack('>I5I4I4I1', sum - back, first, last, skip) .. newest)
        return back
      end
    end
    return 0
  end
end
