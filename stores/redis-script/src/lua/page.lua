-- The encoding of binary.lua, for keys that follow the argument. The command declares only the first of them, because a
-- cluster rejects declared keys in different slots.
local KEYS = { unpack(ARGV, 2) }
--include binary.lua
