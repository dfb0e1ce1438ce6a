-- One atomic step of a shared limit: decides a call for each key, or gives permits back. The script consists of this
-- file, those of the algorithms that the limit uses, and step.lua.
--
-- KEYS  one hash for each identity, all with the same policies. docs/redis.md describes its fields.
-- ARGV  one text of big-endian numbers, with these bytes: the operation (1: t takes, p peeks, r refunds, d deletes), how
--       often it is done for each key (1), whether a time replaces the server's clock (1), that time (7), the cost (4),
--       for a refund the time of the decision (7). Then for each policy its algorithm, limit, window_ms and refill (7 each).
-- Returns the answers for all keys as one text of big-endian numbers. A decision has 27 bytes: allowed (1), policy (1),
-- remaining (4), reset_after_ms, retry_after_ms and at_ms (7 each). The others have 4 bytes: the permits, or 1 if the key
-- was stored.
--
-- Every number is an integer below 2^53, which a Lua number holds exactly. Numbers are stored and returned in binary form,
-- because to write one as text takes as long as a command.

local call, floor, ceil, max, min = redis.call, math.floor, math.ceil, math.max, math.min
local pack, unpack_numbers = struct.pack, struct.unpack
local argument = ARGV[1]
local operation, times, has_time, now_ms, cost, refunded_at, position = unpack_numbers('>c1BBI7I4I7', argument)

-- Returns a number as text. Without a format some servers write 1700000000000 as 1.7e+12.
local function text(number)
  return string.format('%.0f', number)
end

-- Each algorithm is a table with these functions. `now` is never before `clock`, the time of the key's last allowed call.
--   new(policy, key)      the state of a key that has taken nothing. That of a fixed window or bucket is a number
--   check(policy, state, clock, now, cost)
--                         the permits left, when there will be more (0 if all are there) and the new state; nothing if the
--                         call is denied
--   retry_at(policy, state, clock, now, cost)
--                         when a denied call would be allowed
--   ends_at(policy, state, clock)
--                         the time from which on a new state decides the same
--   refund(policy, state, clock, now)
--                         the permits given back, and the new state
local fixed_window, token_bucket, sliding_window
