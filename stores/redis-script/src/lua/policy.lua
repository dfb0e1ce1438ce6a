-- Applies the policy `index` to `key`. It is included where these are defined:
--   state             a number, or nil for a new key; its use can be above the limit. For a stack it is read here
--   clock, now        `now` is never before `clock`, the time of the key's last allowed call or the end of its block
--   cost, may_deny
--   unclamped, takes  if `clock` was just clamped, its former value, and whether to store a clamped log
-- Each algorithm sets
--   if it allows the call   `left`, the permits; `at`, when there will be more (0 if all are there); `new_state`; `ends` and
--                           `old_ends`, from when on a new key decides the same as the new state, and as the old
--   if it denies the call   only `at`, when it would allow it
--   if it refunds           `left`, the refunded permits, and `new_state`
if last_policy > 0 then
  number, limit, window, refill = unpack_numbers('>I1I4I5I5', argument, 8 + 15 * index)
  state = row and unpack_numbers('>i7', row, 8 + 7 * index)
end
-- A log also has a field and its value to store. If that is not all, a function writes the rest.
local left, at, new_state, ends, old_ends, own_field, own_value, write
if number == 1 then
  --include fixed_window.lua
elseif number == 2 then
  --include token_bucket.lua
else
  new_state = 0
  left, at, ends, old_ends, own_field, own_value, write = sliding_window(
    call, pack, unpack_numbers, limit, window, refill, state, clock, now, cost, may_deny, key, index, unclamped, takes)
end
