-- Sets `value` to the log's chunk with the number `chunk`, and `head` to the size of its header.
local value, head = log, 14
if chunk < last then
  value, head = redis.call('HGET', key, string.format('%s:%d', field, chunk)) or '', 5
end
