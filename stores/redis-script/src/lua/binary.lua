-- The encoding for the built-in client: each number is 7 bytes, big-endian. Formatting one as text takes as long as a
-- command.
local keys, argument = KEYS, ARGV[1]
local write_answer, DECISION, COUNT = pack, '>I7I7I7I7I7I7', '>I7'
