-- Token bucket: it starts full. The state is its level at the key's clock. One permit is `window` units, and one
-- millisecond brings `refill` units, so nothing is rounded. A charge can bring the level down to 2^52 below full.

-- Returns the level now, and when the bucket is full.
local function level_at(full, refill, level, clock, now)
  if not level or level < full - 2 ^ 52 then
    return full, clock
  end
  local full_at = clock + math.ceil((full - level) / refill)
  return now >= full_at and full or level + (now - clock) * refill, full_at
end

if not gives_back then
  function token_bucket(limit, window, refill, stored, clock, now, cost, may_deny)
    local full, ceil = limit * window, math.ceil
    local level, full_at = level_at(full, refill, stored, clock, now)
    level = level - (cost > 2 ^ 52 / window and 2 ^ 52 or cost * window)
    local permits = 0
    if level >= 0 then
      permits = (level - level % window) / window
    elseif may_deny then
      return nil, now + ceil(-level / refill)
    else
      level = math.max(level, full - 2 ^ 52)
    end
    local more_at = level == full and 0 or now + ceil(((permits + 1) * window - level) / refill)
    return permits, more_at, level, now + ceil((full - level) / refill), full_at
  end
else
  function token_bucket(limit, window, refill, level, clock, now, cost)
    local full, units = limit * window, cost > 2 ^ 52 / window and 2 ^ 52 or cost * window
    -- A refund leaves out what has been refilled since. A release does not.
    if operation == 'r' then
      local elapsed = math.min(math.max(0, now - given_ms), math.ceil(units / refill))
      units = math.max(0, units - elapsed * refill)
    end
    local rise = math.min(units, full - level_at(full, refill, level, clock, now))
    return math.floor(rise / window), level + rise
  end
end
