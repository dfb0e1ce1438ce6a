-- Unpacks `log`, the value of a policy's `field`. Sets `sum`, `first`, `last` and `skip` to the numbers of its header, and
-- `oldest` to the time of the first grant in it, if any. An unrecognized value counts as an empty log.
local bytes, sum, first, last, skip, oldest = #log
if bytes > 14 and bytes % 11 == 3 then
  sum, first, last, skip, oldest = unpack_numbers('>I5I4I4I1I7', log)
elseif bytes == 14 then
  sum, first, last, skip = unpack_numbers('>I5I4I4I1', log)
end
-- A corrupt range would keep the server busy. But refunds leave empty chunks, so a long one is valid if its ends exist.
if not (sum and sum < 2 ^ 32 and (first == last or first < last and (last - first <= 100000
  or redis.call('HGET', key, string.format('%s:%d', field, first))
  and redis.call('HGET', key, string.format('%s:%d', field, last - 1))))) then
  log, sum, first, last, skip, oldest = '', 0, 0, 0, 0, nil
end
