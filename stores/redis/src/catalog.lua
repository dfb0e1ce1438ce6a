-- Reads the catalog of one name, and records a use in it. docs/internals/catalog.md describes the text.
--
-- KEYS  the catalog.
-- ARGV  none to only read. Otherwise the header, the entry's lifetime, its policy string, the most entries to keep,
--       and the caller's Unix time.
-- Returns the server's time, the text before the write, and 1 if it was written.

local key, time = KEYS[1], redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local old = redis.pcall('HGET', key, 'c') or ''
local is_foreign = type(old) == 'table'
if is_foreign then
  if not string.find(old.err, 'WRONGTYPE') then
    return old
  end
  old = ''
end
if #ARGV == 0 then
  return { now, old, 0 }
end

local header, ttl, own, most = ARGV[1], tonumber(ARGV[2]), ARGV[3], tonumber(ARGV[4])
-- An entry that is ahead of both clocks must not keep the key. One that is ahead of only the server's may be right.
local latest = math.max(now, tonumber(ARGV[5]))
local lines = { string.format('%.0f %.0f %s\n', now, ttl, own) }
if string.sub(old, 1, #header) == header then
  for line in string.gmatch(string.sub(old, #header + 1), '[^\n]+\n?') do
    local last_used, lifetime, policies = string.match(line, '^(%d+) (%d+) (.*)\n$')
    if policies and policies ~= own and #lines < most then
      lines[#lines + 1] = line
      ttl = math.max(ttl, math.min(tonumber(last_used), latest) - now + math.min(tonumber(lifetime), 2 ^ 52))
    end
  end
end

-- A server that is full or read-only still returns the text.
if is_foreign then
  redis.pcall('DEL', key)
end
local is_written = type(redis.pcall('HSET', key, 'c', header .. table.concat(lines))) == 'number'
if is_written then
  redis.call('PEXPIRE', key, string.format('%.0f', ttl))
end
return { now, old, is_written and 1 or 0 }
