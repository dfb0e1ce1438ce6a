-- The form for our own connections: each number has 7 bytes, big-endian. To write one as text takes as long as a command.
local keys, argument = KEYS, ARGV[1]
local write_answer, DECISION, COUNT = pack, '>I7I7I7I7I7I7', '>I7'
