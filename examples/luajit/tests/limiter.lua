-- What the vectors cannot show: messages, several processes, and that memory is freed.

local here = arg[0]:match("^(.*)/") or "."
package.path = here .. "/../?.lua;" .. package.path
local ratelimit = require("ratelimit")

-- Other processes run this file with a folder, and print how many requests passed.
if arg[1] then
  -- On a busy machine, another process can hold the lock for longer than the default deadline.
  local limiter, allowed = ratelimit.new("3000/day", { path = arg[1], name = "test", deadline_ms = 60000 }), 0
  for _ = 1, 1000 do
    allowed = allowed + (limiter:check("ada", 1, 0).allowed and 1 or 0)
  end
  print(allowed)
  return
end

local function expect(expected, got, what)
  if expected ~= got then
    error(("%s: expected %s, got %s"):format(what, tostring(expected), tostring(got)), 2)
  end
end

local function message(call, ...)
  local _, raised = pcall(call, ...)
  return (tostring(raised):gsub("^[^:]*:%d+: ", ""))
end

local function output(command)
  local pipe = assert(io.popen(command))
  local text = pipe:read("*a")
  pipe:close()
  return text
end

local limiter = ratelimit.new("5/minute")
expect("cost is -1, must be from 1 to 4294967295", message(limiter.check, limiter, "ada", -1), "a negative cost")
expect("cost is 1.5, must be from 1 to 4294967295", message(limiter.check, limiter, "ada", 1.5), "a fraction")
expect("expected a string, got nil", message(limiter.check, limiter, nil), "a missing key")
expect(
  'on_store_error is "alow", must be one of: allow, default, deny, local',
  message(ratelimit.new, "1/s", { on_store_error = "alow" }),
  "an unknown word"
)
local file = assert(io.open(os.getenv("RATELIMIT_PREFIX") .. "/include/ratelimit.h"))
local default = file:read("*a"):match("RATELIMIT_DEFAULT_MAX_IDENTITIES (%d+)")
file:close()
expect(tonumber(default), ratelimit.DEFAULT_MAX_IDENTITIES, "max_identities")

-- Processes that share a limit get exactly its permits.
local folder = os.tmpname()
os.remove(folder)
local total, process = 0, ("luajit '%s' '%s' & "):format(arg[0], folder)
for allowed in output(process:rep(4) .. "wait"):gmatch("%d+") do
  total = total + tonumber(allowed)
end
expect(3000, total, "requests that passed in 4 processes")

-- A limiter has its file open until it is closed or collected.
local function open_files()
  local _, count = output("ls -l /proc/$PPID/fd"):gsub(folder:gsub("%p", "%%%0"), "")
  return count
end

local options = { path = folder, name = "test" }
local limiters = { ratelimit.new("3000/day", options), ratelimit.new("3000/day", options) }
local closed = limiters[1]
expect(false, closed:check("ada", 1, 0).allowed, "a request after the limit")
expect(2, open_files(), "open files")
closed:close()
expect("limiter is NULL", message(closed.check, closed, "ada"), "a closed limiter")
expect(1, open_files(), "open files after close")
limiters[2] = nil
collectgarbage()
collectgarbage()
expect(0, open_files(), "open files after collection")

-- A refund goes to who decided, also after other calls.
options = { store = "unix://" .. folder .. "/missing", name = "test" }
local alone = ratelimit.new("sliding 1/day", options)
local decision = alone:check("ada")
limiter:check("ada")
expect(true, decision.degraded, "a decision without the store")
expect(1, alone:refund("ada", decision), "its refund")

-- A job queue can carry a decision.
local cjson = require("cjson")
local function carry(sent)
  return cjson.decode(cjson.encode(sent))
end

options = { path = folder, name = "jobs" }
local producer, worker = ratelimit.new("sliding 9/day", options), ratelimit.new("sliding 9/day", options)
expect(4, worker:refund("ada", carry(producer:check("ada", 4))), "a refund after JSON")
expect(1, alone:refund("ada", carry(alone:check("ada"))), "a refund to the fallback after JSON")
expect(0, worker:refund("ada", carry(producer:check("ada", 10))), "a refund of a denial after JSON")
os.execute(("rm -r '%s'"):format(folder))
print("limiter: ok")
