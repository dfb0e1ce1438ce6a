-- The encoding for a user's client, one call at a time: each number is a space and digits. A reply starts with a word,
-- because some clients parse anything that looks like JSON.

-- Mocks that run Lua in JavaScript have 32-bit integers and corrupt binary values. Their replies would look right, and allow
-- every call.
if 2147483647 + 1 < 0 then
  error('a mock such as ioredis-mock cannot run the script; in tests, use the store memory://', 0)
end

-- One match reads a call with one policy. `others` has the rest of a stack.
local keys, argument = KEYS, nil
do
  local letter, has_time, asked, number, limit, window, refill, others, time, given =
    string.match(ARGV[1], '^(.) 1 (.) (%d+) (.) (%d+) (%d+) (%d+)(.-) (%d+) (%d+)$')
  if others ~= '' then
    others = string.gsub(others, ' (.) (%d+) (%d+) (%d+)', function(number, limit, window, refill)
      return pack('>I1I4I5I5', number + 0, limit + 0, window + 0, refill + 0)
    end)
  end
  argument = letter .. pack('>I1I1I4I1I4I5I5', 1, has_time + 0, asked + 0, number + 0, limit + 0, window + 0, refill + 0)
    .. others .. pack('>I7I7', time + 0, given + 0)
end

-- `%d` is much cheaper than `%.0f`, but has only 32 bits on some servers.
local write_answer, COUNT, SHORT, LONG = string.format, 'ok %d', 'ok %d %d %d', 'ok %d %d %d %d'
if write_answer('%d', 2 ^ 32) ~= '4294967296' then
  COUNT, SHORT, LONG = 'ok %.0f', 'ok %.0f %.0f %.0f', 'ok %.0f %.0f %.0f %.0f'
end

-- A key that is not UTF-8 arrives as an alias in the same slot, with its tail in hexadecimal.
if string.sub(keys[1], -1) ~= '}' then
  local prefix, digits = string.match(keys[1], '^(.*)hex{%w+}(%x+)$')
  local rest = string.gsub(digits, '..', function(pair)
    return string.char(tonumber(pair, 16))
  end)
  keys = { prefix .. rest }
end
