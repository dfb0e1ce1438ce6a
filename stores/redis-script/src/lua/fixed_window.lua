-- Fixed window: at most `limit` permits in each window. The state is the count in the window of the key's clock.
if not gives_back then
  function fixed_window(limit, window, calendar, count, clock, now, cost, may_deny)
    local start = now - now % window
    local ends_at, old_ends_at = start + window, clock - clock % window + window
    if calendar > 0 then
      start, ends_at = calendar_bounds(window, calendar, now)
      old_ends_at = clock >= start and ends_at or 0
    end
    count = (count and count >= 0 and count < 2 ^ 32 and clock >= start and count or 0) + cost
    local left = limit - count
    if left < 0 then
      if may_deny then
        return nil, ends_at
      end
      left, count = 0, math.min(count, 2 ^ 32 - 1)
    end
    return left, count == 0 and 0 or ends_at, count, ends_at, old_ends_at
  end
else
  function fixed_window(_, window, calendar, count, clock, now, cost)
    local start = now - now % window
    local ends_at = start + window
    if calendar > 0 then
      start, ends_at = calendar_bounds(window, calendar, now)
    end
    if count < 0 or clock < start or given_ms < start or given_ms >= ends_at then
      return 0, count
    end
    local back = math.min(cost, count)
    return back, count - back
  end
end
