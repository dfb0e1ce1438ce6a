-- The form for the clients of users, for one call: each number is a space and digits. An answer begins with a word,
-- because some clients parse what looks like JSON.
local keys = KEYS
local argument = string.gsub(ARGV[1], ' (%d+)', function(digits)
  return pack('>I7', tonumber(digits))
end)
local write_answer, DECISION, COUNT = string.format, 'ok %d %d %.0f %.0f %.0f %.0f', 'ok %.0f'

-- A name that is not UTF-8 comes as another name of the same slot, with its end in hexadecimal digits.
if string.sub(keys[1], -1) ~= '}' then
  local prefix, digits = string.match(keys[1], '^(.*)hex{%w+}(%x+)$')
  local rest = string.gsub(digits, '..', function(pair)
    return string.char(tonumber(pair, 16))
  end)
  keys = { prefix .. rest }
end
