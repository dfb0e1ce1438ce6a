-- Returns the start and the end of the day, week, month or year that contains `time`. `window` is its longest length.
-- `calendar` is 4096 * the days from Monday or from day 1 to its start, + 1440 + the UTC offset in minutes.
function calendar_bounds(window, calendar, time)
  local floor = math.floor
  local skipped, offset = floor(calendar / 4096), (calendar % 4096 - 1440) * 60000
  local day, length = floor((time + offset) / 86400000), window / 86400000
  local first, after
  if length <= 7 then
    -- Day 0 is a Thursday.
    first = day - (day + 3 - skipped) % length
    after = first + length
  else
    -- Months are counted from March of the year 0, so that a leap day ends its year.
    local function day_in(month, days)
      local year = floor(month / 12)
      local day_of_year = floor((month % 12 * 153 + 2) / 5)
      local start = floor(year * 365.25) - floor(year / 100) + floor(year / 400) + day_of_year - 719468 + days
      return days < 28 and start or math.min(start, day_in(month + 1, -1))
    end
    -- No month starts more than three days before the average length predicts, so this one is never too early.
    local month, months = floor((day + 719468 + 3) * 4800 / 146097), length == 31 and 1 or 12
    month = month - (month + 2) % months
    first, after = day_in(month, skipped), day_in(month + months, skipped)
    while first > day do
      month = month - months
      first, after = day_in(month, skipped), first
    end
  end
  return first * 86400000 - offset, after * 86400000 - offset
end
