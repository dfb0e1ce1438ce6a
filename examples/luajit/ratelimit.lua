-- A LuaJIT and OpenResty wrapper around the ratelimit C library. Copy this file into your project.
--
--     local limiter = require("ratelimit").new("5/minute")
--     limiter:check("ada").allowed

local ffi = require("ffi")

local M = { DEFAULT_MAX_IDENTITIES = 100000 }
local Limiter = {}
Limiter.__index = Limiter

-- The prefix under which `make install` put the library.
local prefix = os.getenv("RATELIMIT_PREFIX") or "/usr/local"
local file = assert(io.open(prefix .. "/include/ratelimit.ffi.h"))
local header = file:read("*a")
file:close()
ffi.cdef(header)
local C = ffi.load(prefix .. "/lib/libratelimit.so.0")
M.C = C

-- RATELIMIT_NOW and RATELIMIT_NEVER are the greatest uint64_t. No argument allows the number before it.
local GREATEST = 0xffffffffffffffffULL
local REFUSED = GREATEST - 1
local refused

-- Reads an enum as {allowed = 0, denied = 1}, and as {[0] = "allowed", [1] = "denied"}. The names lose the words with
-- which all of them begin.
local function enum(name)
  local written = header:match("typedef enum {([^}]*)} " .. name .. ";")
  local shared = written:match("RATELIMIT_[%w_]*_") or "RATELIMIT_"
  for constant in written:gmatch("RATELIMIT_[%w_]+") do
    while constant:sub(1, #shared) ~= shared do
      shared = shared:match("^(.*_)[^_]+_$")
    end
  end
  local numbers, names = {}, {}
  for constant, number in written:gmatch(shared .. "([%w_]+) = (%d+)") do
    names[tonumber(number)] = constant:lower()
    numbers[constant:lower()] = tonumber(number)
  end
  return numbers, names
end

local algorithms = enum("ratelimit_algorithm")
local store_errors = enum("ratelimit_on_store_error")
local styles = enum("ratelimit_http_style")
local kinds, kind_names = enum("ratelimit_kind")
local _, status_names = enum("ratelimit_status")

-- Raises an error that is attributed to this module's caller. `last_error` has the details.
local function fail(message, code, field, offset)
  M.last_error = { message = message, code = code, name = status_names[code], field = field, offset = offset }
  error(message, 4)
end

local function expect(status)
  if status ~= 0 then
    local message = ffi.string(C.ratelimit_last_error_message())
    local first, last = message:find("18446744073709551614", 1, true)
    if first then
      message = message:sub(1, first - 1) .. refused .. message:sub(last + 1)
    end
    local offset = C.ratelimit_last_error_offset()
    local field = ffi.string(C.ratelimit_last_error_field())
    fail(message, tonumber(status), field, offset ~= GREATEST and tonumber(offset) or nil)
  end
end

-- Returns the number of a word in an enum.
local function word(numbers, field, value)
  if not numbers[value] then
    local words = {}
    for name in pairs(numbers) do
      words[#words + 1] = name
    end
    table.sort(words)
    fail(field .. ' is "' .. tostring(value) .. '", must be one of: ' .. table.concat(words, ", "), 8, field)
  end
  return numbers[value]
end

-- Converts a number to uint64_t. One that does not fit becomes a value that the library rejects.
local function number(value)
  if type(value) == "number" and value >= 0 and value < 2 ^ 64 and value % 1 == 0 then
    return value
  end
  refused = type(value) == "string" and '"' .. value .. '"' or tostring(value)
  return REFUSED
end

local function time(now_ms)
  return now_ms == nil and GREATEST or number(now_ms)
end

-- Calls a function with a buffer, its capacity and an out parameter for the length. Returns what it wrote.
local function bytes(call)
  local length, capacity = ffi.new("size_t[1]"), 1024
  while true do
    local buffer = ffi.new("char[?]", capacity)
    local status = call(buffer, capacity, length)
    if status ~= C.RATELIMIT_BUFFER_TOO_SMALL then
      expect(status)
      return ffi.string(buffer, length[0])
    end
    capacity = capacity * 16
  end
end

local function expect_text(value)
  if type(value) ~= "string" then
    error("expected a string, got " .. type(value), 4)
  end
  return value
end

-- Creates an array of ratelimit_part that points to the strings of the list.
local function parts(list)
  local array = ffi.new("ratelimit_part[?]", #list)
  for index = 1, #list do
    array[index - 1].bytes, array[index - 1].length = expect_text(list[index]), #list[index]
  end
  return array, #list
end

local function join(list)
  local array, count = parts(list)
  return bytes(function(...) return C.ratelimit_key_join(array, count, ...) end)
end

-- Builds the key for a string, or for a list of strings. It is valid until the next call.
local c_key, key_text = ffi.new("ratelimit_key"), nil

local function key_of(value)
  local is_list = type(value) == "table"
  c_key.kind = is_list and C.RATELIMIT_KEY_PARTS or C.RATELIMIT_KEY_PLAIN
  key_text = is_list and join(value) or expect_text(value)
  c_key.bytes, c_key.length = key_text, #key_text
  return c_key
end

-- Out parameters, reused by all calls.
local decision = ffi.new("ratelimit_decision")
local permits, flag = ffi.new("uint32_t[1]"), ffi.new("bool[1]")

-- Returns a decision as a plain table, which any serializer can carry. `retry_after_ms` is nil if waiting never helps.
local function read_decision()
  return {
    kind = kind_names[decision.kind],
    allowed = decision.kind == C.RATELIMIT_ALLOWED,
    policy = decision.policy,
    limit = decision.limit,
    remaining = decision.remaining,
    cost = decision.cost,
    reset_after_ms = tonumber(decision.reset_after_ms),
    retry_after_ms = decision.retry_after_ms ~= GREATEST and tonumber(decision.retry_after_ms) or nil,
    at_ms = tonumber(decision.at_ms),
    degraded = C.ratelimit_is_degraded(decision),
    reserved = decision.reserved, -- For the library, in a refund or a response.
  }
end

local function write_decision(from, to)
  to.kind, to.policy, to.limit = kinds[from.kind], from.policy, from.limit
  to.remaining, to.cost, to.reserved = from.remaining, from.cost, from.reserved or 0
  to.reset_after_ms, to.retry_after_ms, to.at_ms = from.reset_after_ms, from.retry_after_ms or GREATEST, from.at_ms
  return to
end

-- Creates a limiter from a policy string such as "5/second; 1000/day", or from a list of policies such as {algorithm =
-- "token_bucket", limit = 10, window_ms = 1000, refill = 1}. The options are fields of ratelimit_config. With `name`
-- and `path`, the directory of a file store, all processes on this machine share the limit. For another store, pass
-- `store` with a URL such as "redis://host:6379" instead of `path`. Call C functions that have no method directly, as
-- in ratelimit.C.ratelimit_clear(limiter.c).
function M.new(policies, options)
  options = options or {}
  local limiter = setmetatable({}, Limiter)
  if type(policies) == "table" then
    limiter.policies, limiter.policy_count = ffi.new("ratelimit_policy[?]", #policies), #policies
    for index, policy in ipairs(policies) do
      local to = limiter.policies[index - 1]
      to.algorithm = word(algorithms, "algorithm", policy.algorithm)
      to.limit, to.window_ms, to.refill = number(policy.limit), number(policy.window_ms), number(policy.refill or 0)
    end
  else
    local found = ffi.new("size_t[1]")
    limiter.policies = ffi.new("ratelimit_policy[?]", #expect_text(policies) + 1)
    expect(C.ratelimit_policies_from_text(policies, #policies, limiter.policies, #policies + 1, found))
    limiter.policy_count = tonumber(found[0])
  end
  local config = ffi.new("ratelimit_config", {
    size = ffi.sizeof("ratelimit_config"),
    policies = limiter.policies,
    policy_count = limiter.policy_count,
    max_identities = number(options.max_identities or M.DEFAULT_MAX_IDENTITIES),
    path = options.path,
    path_length = #(options.path or ""),
    name = options.name,
    name_length = #(options.name or ""),
    on_store_error = word(store_errors, "on_store_error", options.on_store_error or "default"),
    deadline_ms = number(options.deadline_ms or 0),
    store = options.store,
    store_length = #(options.store or ""),
  })
  local made = ffi.new("ratelimit_limiter *[1]")
  expect(C.ratelimit_new(config, made))
  limiter.c = ffi.gc(made[0], C.ratelimit_free)
  return limiter
end

-- Takes `cost` permits (default 1) if they are available, and returns the decision. A key is a string or a list of
-- strings. `now_ms` defaults to the limiter's clock.
function Limiter:check(key, cost, now_ms)
  expect(C.ratelimit_check(self.c, key_of(key), number(cost or 1), time(now_ms), decision))
  return read_decision()
end

-- Returns the decision that `check` would make, without taking permits.
function Limiter:peek(key, cost, now_ms)
  expect(C.ratelimit_peek(self.c, key_of(key), number(cost or 1), time(now_ms), decision))
  return read_decision()
end

-- Returns the largest cost that `check` would allow.
function Limiter:remaining(key, now_ms)
  expect(C.ratelimit_remaining(self.c, key_of(key), time(now_ms), permits))
  return permits[0]
end

-- Releases the permits of an allowed decision. Returns the number released.
function Limiter:refund(key, from, now_ms)
  expect(C.ratelimit_refund(self.c, key_of(key), write_decision(from, decision), time(now_ms), permits))
  return permits[0]
end

-- Forgets a key. Returns whether it was stored.
function Limiter:reset(key)
  expect(C.ratelimit_reset(self.c, key_of(key), flag))
  return flag[0]
end

-- Frees the limiter without waiting for the garbage collector. Later calls raise an error.
function Limiter:close()
  if self.c then
    C.ratelimit_free(ffi.gc(self.c, nil))
    self.c = nil
  end
end

-- Returns the policy string, such as "fixed 5/minute".
function Limiter:__tostring()
  return bytes(function(...) return C.ratelimit_policies_to_text(self.policies, self.policy_count, ...) end)
end

-- Returns a client's key (its IPv4 address or IPv6 network), and whether `lines`, the values of X-Forwarded-For, were
-- ignored because the peer is not trusted. Options: `trusted_proxies` (the number of proxies in front of the server, or
-- a list of their networks), `forwarding_field` and `ipv6_prefix`.
function M.client(peer, lines, options)
  options = options or {}
  local proxies, field = options.trusted_proxies or 0, options.forwarding_field
  local networks, network_count = parts(type(proxies) == "table" and proxies or {})
  local how = ffi.new("ratelimit_http_client_options", {
    size = ffi.sizeof("ratelimit_http_client_options"),
    trusted_hops = type(proxies) == "table" and 0 or number(proxies),
    trusted_networks = networks,
    trusted_network_count = network_count,
    forwarding_field = field,
    forwarding_field_length = #(field or ""),
    ipv6_prefix = number(options.ipv6_prefix or 64),
  })
  local from, line_list, line_count = peer and parts({ peer }), parts(lines or {})
  local text = bytes(function(buffer, capacity, length)
    return C.ratelimit_http_client(how, from, line_list, line_count, buffer, capacity, length, flag)
  end)
  return text, flag[0]
end

-- Builds a response: `status` (0 if the request is allowed), `fields` (the headers by name), `content_type`, `body` and
-- `warning`. `limits` are the request's limits, outermost first, each a table with `limiter` and `decision`, and
-- optional `names`, `fields` and `saturated_status`. `accept` holds the values of the Accept header.
function M.respond(limits, accept)
  local list, decisions = ffi.new("ratelimit_http_limit[?]", #limits), ffi.new("ratelimit_decision[?]", #limits)
  local kept = {}
  for index, limit in ipairs(limits) do
    local to = list[index - 1]
    to.size = ffi.sizeof("ratelimit_http_limit")
    to.policies, to.policy_count = limit.limiter.policies, limit.limiter.policy_count
    kept[index], to.name_count = parts(limit.names or {})
    to.names = kept[index]
    to.fields = word(styles, "fields", limit.fields or "standard")
    to.saturated_status = limit.saturated_status or 429
    to.decision = limit.decision and write_decision(limit.decision, decisions[index - 1])
  end
  local accepted, accept_count = parts(accept or {})
  local response, made = ffi.new("ratelimit_http_response"), { fields = {} }
  bytes(function(buffer, capacity, length)
    local status = C.ratelimit_http_respond(list, #limits, accepted, accept_count, buffer, capacity, length, response)
    if status == 0 then
      -- The strings point into the buffer.
      made.status, made.content_type = response.status, ffi.string(response.content_type)
      made.body, made.warning = ffi.string(response.body), ffi.string(response.warning)
      for name, value in ffi.string(response.fields):gmatch("(.-): (.-)\r\n") do
        made.fields[name] = value
      end
    end
    return status
  end)
  return made
end

return M
