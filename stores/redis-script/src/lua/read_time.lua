-- Sets `now_ms`, and `margin_ms`, which is added to a TTL. A part of step.lua and lease_read.lua.
-- A test that supplies the time can run slower than its timestamps, so its keys get a longer TTL.
local margin_ms, clock_flag, now_ms = 1000, 0, nil
if has_time == 0 then
  local time = call('TIME')
  local micros = time[2] + 0
  now_ms = time[1] * 1000 + (micros - micros % 1000) / 1000
else
  margin_ms, now_ms = 60000, unpack_numbers('>I7', argument, #argument - 13)
end
