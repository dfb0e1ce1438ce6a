-- Makes room in a full log, so that charges above the limit cannot grow it without bound. A part of sliding_window.lua.
-- It merges two of the grants from `chunk` and `index` on, and changes `log` or the stored chunks. The sum stays.

-- Counting reads every chunk, so it is done only if there can be so many grants.
local most, count = limit + 65, 0
if sum >= most and 32 * (last - chunk + 1) >= most then
  for chunk = chunk, last do
    --include read_chunk.lua
    count = count + (#value - head) / 11
  end
end
if count - index >= most then
  -- The oldest two in the same 64th of the window merge at the later time. Each chunk before them carries its last
  -- grant over to the next, so only the first chunk shrinks. A charge is never denied, so it can write at once.
  local slice, carried, carried_permits = math.ceil(window / 64), '', 0
  for number = chunk, last do
    local name = string.format('%s:%d', field, number)
    local value = number == last and log or redis.call('HGET', key, name) or pack('>I5', 0)
    local head = (number == last and 14 or 5) + (number == chunk and 11 * index or 0)
    local grants, gained, is_merged = carried .. string.sub(value, head + 1), carried_permits, false
    for at = 1, #grants - 21, 11 do
      local time, permits, later, more = unpack_numbers('>I7I4I7I4', grants, at)
      is_merged = later - later % slice <= time
      if is_merged then
        grants = string.sub(grants, 1, at - 1) .. pack('>I7I4', later, permits + more) .. string.sub(grants, at + 22)
        break
      end
    end
    if number == last then
      log = string.sub(log, 1, head) .. grants
      break
    elseif not is_merged then
      grants, carried = string.sub(grants, 1, -12), string.sub(grants, -11)
      carried_permits = unpack_numbers('>I4', carried, 8)
      gained = gained - carried_permits
    end
    redis.call('HSET', key, name, pack('>I5', unpack_numbers('>I5', value) + gained) .. string.sub(value, 6, head) .. grants)
    if is_merged then
      break
    end
  end
end
