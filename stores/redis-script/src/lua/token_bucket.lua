
-- Token bucket: it starts full. The state is its level at the key's clock. One permit is `window` units, and one
-- millisecond brings `refill` units, so nothing is rounded.

-- Returns the level now, and when the bucket is full.
local function level_at(full, refill, level, clock, now)
  local full_at = clock + math.ceil((full - level) / refill)
  return now >= full_at and full or level + (now - clock) * refill, full_at
end

if operation ~= 'r' then
  function token_bucket(limit, window, refill, stored, clock, now, cost)
    local full, ceil = limit * window, math.ceil
    local level, full_at = level_at(full, refill, stored or full, clock, now)
    level = level - cost * window
    if level < 0 then
      return nil, now + ceil(-level / refill)
    end
    local permits = math.floor(level / window)
    local more_at = level == full and 0 or now + ceil(((permits + 1) * window - level) / refill)
    return permits, more_at, level, now + ceil((full - level) / refill), full_at
  end
else
  function token_bucket(limit, window, refill, level, clock, now)
    local full, units = limit * window, cost * window
    local elapsed = math.min(math.max(0, now - refunded_at), math.ceil(units / refill))
    local unrefilled = math.max(0, units - elapsed * refill)
    local rise = math.min(unrefilled, full - level_at(full, refill, level, clock, now))
    return math.floor(rise / window), level + rise
  end
end
