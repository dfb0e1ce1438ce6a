-- Takes a lease's `id`, the last two numbers of 6 bytes each, off the argument of plain.lua.
local rest, high, low = string.match(ARGV[1], '^(.*) (%d+) (%d+)$')
local id, ARGV = pack('>I6I6', high + 0, low + 0), { rest }
