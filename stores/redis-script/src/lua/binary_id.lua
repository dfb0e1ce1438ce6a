-- Takes a lease's `id`, the last 12 bytes, off the argument of binary.lua.
local id, ARGV = string.sub(ARGV[1], -12), { string.sub(ARGV[1], 1, -13) }
