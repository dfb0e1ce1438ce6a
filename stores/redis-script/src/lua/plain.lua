-- The encoding for a user's client, one call at a time: each number is a space and digits. A reply starts with a word,
-- because some clients parse anything that looks like JSON.
local keys = KEYS
local argument = string.gsub(ARGV[1], ' (%d+)', function(digits)
  return pack('>I7', tonumber(digits))
end)
local write_answer, DECISION, COUNT = string.format, 'ok %d %d %.0f %.0f %.0f %.0f', 'ok %.0f'

-- A key that is not UTF-8 arrives as an alias in the same slot, with its tail in hexadecimal.
if string.sub(keys[1], -1) ~= '}' then
  local prefix, digits = string.match(keys[1], '^(.*)hex{%w+}(%x+)$')
  local rest = string.gsub(digits, '..', function(pair)
    return string.char(tonumber(pair, 16))
  end)
  keys = { prefix .. rest }
end
