-- One atomic operation on a shared limit: decides a call for each key, or refunds permits. The script is the
-- concatenation of struct.lua, binary.lua or plain.lua, this file, the limit's algorithms, and step.lua.
--
-- KEYS  one hash for each identity, all with the same policies. docs/internals/redis-keys.md describes its fields.
-- ARGV  one string: the letter of the operation (`Verb` in script.rs), and numbers: how often it is done for each key,
--       whether a time replaces the server's clock, that time or else the caller's, the cost or the policy whose usage is
--       read, and the length of a block or the time of the decision being refunded. Then for each policy its algorithm,
--       limit, window_ms, and its refill, calendar or step, or 0.
-- Returns the replies for all keys as one string of numbers. A decision has six: flags (1 allowed, 2 blocked, and 4 or 8
-- for a `WrongClock`), policy, remaining, reset_after_ms, retry_after_ms and at_ms. Usage has the permits used in place of
-- retry_after_ms. The others have one: the permits, or 1 if the key was stored.
--
-- Every number is an integer below 2^53, which a Lua number holds exactly.
--
-- The server runs the whole script for each command, and recreates each function and table. With many small functions
-- that took twice as long as the commands, so there are few. The script calls only commands that the documented ACL has
-- always allowed.

local call = redis.call
local operation, times, has_time, now_ms, asked, given_ms, policies_at = unpack_numbers('>c1I7I7I7I7I7', argument)
local gives_back = operation == 'r' or operation == 'l'

-- Each algorithm is a function of (limit, window, refill, state, clock, now, cost, may_deny, key, index of the policy).
-- `state` is a number, or nil for a new key; its use can be above the limit. `now` is never before `clock`, the time of the
-- key's last allowed call or the end of its block. If `clock` was just clamped, two more arguments follow: its former
-- value, and whether to store a clamped log. It returns
--   if it allows the call   the permits left; when there will be more (0 if all are there); the new state; from when on a
--                           new key decides the same as the new state, and as the old; if it keeps more than its state,
--                           a field and its value; if that is not all, a function that writes the rest
--   if it denies the call   nil, and when it would allow it
--   if it refunds           the permits, and the new state
local fixed_window, token_bucket, sliding_window
-- Only defined if a policy has a calendar window.
local calendar_bounds
