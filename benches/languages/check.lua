-- compare.py says what this does.
package.path = "../../examples/luajit/?.lua;" .. package.path
local limiter = require("ratelimit").new("1000000000/hour", arg[2] and { path = arg[2], name = "bench" })
local passes, keys = tonumber(arg[1]), {}
for i = 1, 1000 do keys[i] = "user:" .. (i - 1) end

local function run()
  local start = os.clock()
  for _ = 1, passes do
    for i = 1, #keys do assert(limiter:check(keys[i]).allowed) end
  end
  return (os.clock() - start) / passes / #keys
end

run()
print(run())
