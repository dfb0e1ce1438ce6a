
-- Fixed window: at most `limit` permits in each window. The state is the count in the window of the key's clock.
if operation ~= 'r' then
  function fixed_window(limit, window, _, count, clock, now, cost)
    local start = now - now % window
    local ends_at = start + window
    count = (count and count <= limit and clock >= start and count or 0) + cost
    if count > limit then
      return nil, ends_at
    end
    return limit - count, count == 0 and 0 or ends_at, count, ends_at, clock - clock % window + window
  end
else
  function fixed_window(_, window, _, count, clock, now)
    local start = now - now % window
    if clock < start or refunded_at < start or refunded_at >= start + window then
      return 0, count
    end
    local back = math.min(cost, count)
    return back, count - back
  end
end
