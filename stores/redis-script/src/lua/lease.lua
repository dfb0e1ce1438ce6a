-- Carries out the action on a lease. It follows lease_read.lua, and `entries` no longer has the ID.

if operation == 'P' and not is_blocked and mark == 255 and given_ms >= earliest and given_ms <= latest then
  return write_answer(LONG, clock_flag, 0, now, 0)
end

-- After a release, a full server also accepts the writes of a renewal.
local released = 0
if gives_back and given_ms > now - window and not (is_blocked and operation == 'P') then
  released = refund_log(key, '0', state and call('HGET', key, '0') or '', given_ms, 1)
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
local left, more_at, log, write_chunks =
  check_log(key, '0', state and call('HGET', key, '0') or '', most, window, clock, now, 1, true)
if is_blocked or not left then
  local wait_ms = (left and now or more_at) - now_ms
  return write_answer(LONG, clock_flag + (is_blocked and 2 or 0), wait_ms, now, wait_ms)
end

if write_chunks then
  write_chunks()
end
-- Each put sweeps one more bucket, and a lease's renewals take them in turn. So expired entries also leave a key that
-- only a single lease keeps alive.
local swept = (released > 0 and mark + 1 or now) % 64
call('HSET', key, 's', pack('>I7i7', now, 0), '0', log, bucket, entries .. id .. pack('>I7I1', now, swept))
if block then
  call('HSET', key, 'b', block)
end
local ends_at = now + window
if clock == 0 or now - clock > ends_at % 4096 then
  --include expire.lua
end
local other, live, has_expired = read_bucket(swept)
if has_expired and live == '' then
  call('HDEL', key, other)
elseif has_expired then
  call('HSET', key, other, live)
end

left = left - most + limit
if left < 0 then
  -- There are more permits only when the use is below the limit again.
  left, more_at = check_log(key, '0', log, limit, window, now, now, 0, false)
end
return write_answer(SHORT, 256 * left + clock_flag + 1, more_at - now_ms, now)
