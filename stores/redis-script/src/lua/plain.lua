-- The encoding for a user's client, one call at a time: each number is a space and digits. A reply starts with a word,
-- because some clients parse anything that looks like JSON.

-- Mocks that run Lua in JavaScript have 32-bit integers and corrupt binary values. Their replies would look right, and allow
-- every call.
if 2147483647 + 1 < 0 then
  error('a mock such as ioredis-mock cannot run the script; in tests, use the store memory://', 0)
end

local keys, text = KEYS, ARGV[1]
local _, count = string.gsub(text, ' ', '')
local numbers = { string.match(text, string.rep(' (%d+)', count)) }
for index = 1, count do
  numbers[index] = numbers[index] + 0
end
local format = '>I1I1I4' .. string.rep('I1I4I5I5', (count - 5) / 4) .. 'I7I7'
local argument = string.sub(text, 1, 1) .. pack(format, unpack(numbers))
local write_answer, COUNT, SHORT, LONG = string.format, 'ok %.0f', 'ok %.0f %.0f %.0f', 'ok %.0f %.0f %.0f %.0f'

-- A key that is not UTF-8 arrives as an alias in the same slot, with its tail in hexadecimal.
if string.sub(keys[1], -1) ~= '}' then
  local prefix, digits = string.match(keys[1], '^(.*)hex{%w+}(%x+)$')
  local rest = string.gsub(digits, '..', function(pair)
    return string.char(tonumber(pair, 16))
  end)
  keys = { prefix .. rest }
end
