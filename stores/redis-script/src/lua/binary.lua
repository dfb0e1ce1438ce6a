-- The encoding for the built-in client: numbers are big-endian, and 7 bytes in a reply. Formatting one as text takes as
-- long as a command.
local keys, argument = KEYS, ARGV[1]
local write_answer, COUNT, SHORT, LONG = pack, '>I7', '>I7I7I7', '>I7I7I7I7'
