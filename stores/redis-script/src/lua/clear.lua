-- A script of its own: one step of deleting all keys of a limiter.
--
-- KEYS  the limiter's prefix and `node{TAG}`. No such key is stored; the tag chooses the node of a cluster.
-- ARGV  `at CURSOR MARKS`. The marks have an `x` for each tag from 1 on whose node is cleared.
-- Returns `next TAG CURSOR MARKS` for the next step, or `ok`.

-- Each range of 46 slots has one of these tags.
local TAGS = 2048
local prefix, tag = string.match(KEYS[1], '^(.*)node{(%d+)}$')
local cursor, marks = string.match(ARGV[1], '^at (%S+) (.*)$')

-- A client can put any text before the prefix.
local found = redis.call('SCAN', cursor, 'MATCH', string.gsub(prefix, '[%[%]*?\\]', '\\%0') .. '*', 'COUNT', '1000')
for _, key in ipairs(found[2]) do
  redis.call('UNLINK', key)
end
if found[1] ~= '0' then
  return 'next ' .. tag .. ' ' .. found[1] .. ' ' .. marks
end

local function name(number)
  return prefix .. 'node{' .. number .. '}'
end

-- Only a cluster rejects keys from two slots. After that error, Valkey 9 would reject every command of every later script.
if not redis.VALKEY_VERSION and redis.pcall('UNLINK', name(1), name(2)) == 0 then
  return 'ok'
end
local new_marks, next_tag = {}, nil
for number = 1, TAGS do
  local is_cleared = string.sub(marks, number, number) == 'x' or number == tonumber(tag)
  if is_cleared or redis.pcall('UNLINK', name(number)) == 0 then
    new_marks[number] = 'x'
  else
    new_marks[number], next_tag = '-', number
  end
end
return next_tag and 'next ' .. next_tag .. ' 0 ' .. table.concat(new_marks) or 'ok'
