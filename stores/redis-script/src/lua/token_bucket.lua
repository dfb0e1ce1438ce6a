-- Token bucket, a part of policy.lua: it starts full. The state is its level at the key's clock. One permit is `window`
-- units, and one millisecond brings `refill` units, so nothing is rounded. A charge can bring the level down to 2^52 below
-- full. `(x % refill - x) / refill` is the time that it takes to refill -x units, rounded up without a function call.
local full, units = limit * window, cost > 2 ^ 52 / window and 2 ^ 52 or cost * window
local level = full
old_ends = clock
if state and state >= full - 2 ^ 52 then
  local debt = state - full
  old_ends = clock + (debt % refill - debt) / refill
  if now < old_ends then
    level = state + (now - clock) * refill
  end
end
if gives_back then
  -- A refund leaves out what has been refilled since. A release does not.
  if operation == 'r' then
    local elapsed = math.min(math.max(0, now - given_ms), math.ceil(units / refill))
    units = math.max(0, units - elapsed * refill)
  end
  local rise = math.min(units, full - level)
  left, new_state = math.floor(rise / window), state + rise
elseif level < units and may_deny then
  at = now + math.ceil((units - level) / refill)
else
  left, new_state = 0, level - units
  if new_state >= 0 then
    left = (new_state - new_state % window) / window
  else
    new_state = math.max(new_state, full - 2 ^ 52)
  end
  local debt, to_next = new_state - full, new_state - (left + 1) * window
  ends, at = now + (debt % refill - debt) / refill, debt == 0 and 0 or now + (to_next % refill - to_next) / refill
end
