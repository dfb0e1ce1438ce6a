-- Makes `key` expire after `ends_at`, rounded up to four seconds. A part of decide.lua and lease.lua.
-- Without a format some servers write 1700000000000 as 1.7e+12. `%d` is much cheaper, but may have only 32 bits.
local ttl_ms = ends_at - ends_at % 4096 - now_ms + 4096 + margin_ms
call('PEXPIRE', key, string.format(ttl_ms < 2 ^ 31 and '%d' or '%.0f', ttl_ms))
