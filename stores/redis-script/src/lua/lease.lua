-- Carries out the action on a lease. It follows lease_read.lua, and `entries` no longer has the ID.

if operation == 'P' and not is_blocked and mark == 255 and given_ms >= earliest and given_ms <= latest then
  return write_answer(LONG, clock_flag, 0, now, 0)
end

-- Every action first releases the ID's grant, except a put that a block denies. A renewal stores the log with its new grant.
local log = state and (gives_back or operation == 'P') and call('HGET', key, '0') or ''
local released, released_log = 0, nil
if gives_back and given_ms > now - window and not (is_blocked and operation == 'P') then
  released, released_log = refund_log(key, '0', log, given_ms, 1)
end
if released_log and operation ~= 'P' then
  overwrite(key, '0', released_log)
end

if operation == 'D' then
  if not gives_back then
    -- The ID is unknown, or its tombstone stays.
  elseif entries == '' then
    call('HDEL', key, bucket)
  else
    overwrite(key, bucket, entries)
  end
  return write_answer(COUNT, released)
elseif operation == 'B' then
  entries = entries .. id .. pack('>I7I1', now_ms, 255)
  if found then
    overwrite(key, bucket, entries)
  else
    call('HSET', key, bucket, entries)
  end
  -- No grant or block lasts longer, and a later grant only extends the expiry.
  local ends_at = now + window
  --include expire.lua
  return write_answer(COUNT, released)
end

-- A renewal is checked against a limit that no log reaches. A charge could merge the grants of other IDs.
local most = released > 0 and 2 ^ 32 or limit
local left, more_at, new_log, write_chunks = check_log(key, '0', released_log or log, most, window, clock, now, 1, true)
if is_blocked or not left then
  local wait_ms = (left and now or more_at) - now_ms
  return write_answer(LONG, clock_flag + (is_blocked and 2 or 0), wait_ms, now, wait_ms)
end

if write_chunks then
  if released > 0 then
    -- After this write, a full server accepts those of the chunks.
    overwrite(key, '0', released_log)
  end
  write_chunks()
end
-- Each put sweeps one more bucket, and a lease's renewals take them in turn. So expired entries also leave a key that
-- only a single lease keeps alive.
local swept = (released > 0 and mark + 1 or now) % 64
row = pack('>I7i7', now, 0)
entries = entries .. id .. pack('>I7I1', now, swept)

-- A full server has to accept a renewal, and to reject a new lease.
local function insert(...)
  redis.call('HSET', ...)
end
local store = released > 0 and overwrite or insert
if block then
  store(key, 's', row, '0', new_log, bucket, entries, 'b', block)
else
  store(key, 's', row, '0', new_log, bucket, entries)
end
local ends_at = now + window
if clock == 0 or now - clock > ends_at % 4096 then
  --include expire.lua
end

do
  local bucket_number = swept
  --include read_bucket.lua
  if stored and entries == '' then
    call('HDEL', key, bucket)
  elseif stored and entries ~= stored then
    call('HSET', key, bucket, entries)
  end
end

left = left - most + limit
if left < 0 then
  -- There are more permits only when the use is below the limit again.
  left, more_at = check_log(key, '0', new_log, limit, window, now, now, 0, false)
end
return write_answer(SHORT, 256 * left + clock_flag + 1, more_at - now_ms, now)
