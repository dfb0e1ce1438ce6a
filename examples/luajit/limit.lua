-- The handler that nginx.conf calls for each request: 5 requests a minute for each client. All workers share the limit.

local ratelimit = require("ratelimit")

-- nginx creates `temp` for the user of its workers.
local directory = ngx.config.prefix() .. "temp/limits"
local options = { path = directory, name = "page" }
local limiter = ratelimit.new("sliding 5/minute", options)

return function()
  local decision = limiter:check(ratelimit.client(ngx.var.remote_addr))
  local response = ratelimit.respond({ { limiter = limiter, decision = decision } }, { ngx.var.http_accept })
  for name, value in pairs(response.fields) do
    ngx.header[name] = value
  end
  if not decision.allowed then
    ngx.status = response.status
    ngx.header["content-type"] = response.content_type
    ngx.header["cache-control"] = "no-store"
    ngx.print(response.body)
    ngx.exit(ngx.HTTP_OK)
  end
end
