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
--
-- The server runs all of this text for each command, and makes each function and table anew. With small functions that took
-- twice as long as the commands, so there are few.

local call, pack, unpack_numbers = redis.call, struct.pack, struct.unpack
local argument = ARGV[1]
local operation, times, has_time, now_ms, cost, refunded_at, policies_at = unpack_numbers('>c1BBI7I4I7', argument)

-- Each algorithm is a function of (limit, window, refill, state, clock, now, cost, key, index of the policy). `state` is a
-- number, or nil for a new key. `now` is never before `clock`, the time of the key's last allowed call. It returns
--   if it allows the call   the permits left; when there will be more (0 if all are there); the new state; from when on a
--                           new key decides the same as the new state, and as the old; if it keeps more than its
--                           state, a function that writes it
--   if it denies the call   nil, and when it would allow it
--   for a refund            the permits given back, and the new state
local fixed_window, token_bucket, sliding_window
