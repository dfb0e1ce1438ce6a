-- Replays all cases of tests/vectors through the wrapper.

local folder = arg[0]:match("^(.*)/") or "."
package.path = folder .. "/../?.lua;" .. package.path
local ffi = require("ffi")
local json = require("cjson")
local ratelimit = require("ratelimit")
local C, null = ratelimit.C, json.null

local function read(name)
  local file = assert(io.open(folder .. "/../../../tests/vectors/" .. name))
  local text = file:read("*a")
  file:close()
  return json.decode(text)
end

-- Numbers that are no uint64_t are written as text.
local number = tonumber

local function unhex(text)
  return (text:gsub("..", function(byte) return string.char(tonumber(byte, 16)) end))
end

local function hex(bytes)
  return (bytes:gsub(".", function(byte) return ("%02x"):format(byte:byte()) end))
end

local function bytes(written)
  return written ~= null and (written.text or unhex(written.hex)) or nil
end

local function map(list, convert)
  local made = {}
  for index, value in ipairs(list) do
    made[index] = convert(value)
  end
  return made
end

local function key(written)
  return written.parts and map(written.parts, unhex) or bytes(written)
end

local function limiter(policies, test)
  return ratelimit.new(map(policies, function(one)
    return {
      algorithm = one.algorithm,
      limit = number(one.capacity or one.limit),
      window_ms = number(one.refill_period_ms or one.window_ms),
      refill = number(one.refill or 0),
    }
  end), { max_identities = test and test.max_identities and number(test.max_identities) })
end

-- Decisions differ from the vectors only in null, which is nil. Numbers are doubles here, and the greatest uint64_t is
-- rounded up to 2^64.
local function decision(written)
  if written == null then
    return nil
  end
  local made = { reserved = (written.degraded and 1 or 0) + (written.blocked and 16 or 0) }
  for name, value in pairs(written) do
    made[name] = value == 2 ^ 64 and 0xfffffffffffffffeULL or value ~= null and value or nil
  end
  return made
end

local function plain(made)
  made.allowed, made.degraded, made.reserved, made.retry_after_ms = nil, nil, nil, made.retry_after_ms or null
  return made
end

-- The functions return the result of a step as the vectors write it.
local steps = {}

function steps.check(on, step, at)
  return on:check(key(step.key), number(step.cost), at)
end

function steps.peek(on, step, at)
  return on:peek(key(step.key), number(step.cost), at)
end

function steps.remaining(on, step, at)
  return { remaining = on:remaining(key(step.key), at) }
end

function steps.refund(on, step, at, decisions)
  local given = step.of and decisions[step.of + 1] or decision(step.decision)
  return { refunded = on:refund(key(step.key), given, at) }
end

function steps.reset(on, step)
  return { had_row = on:reset(key(step.key)) }
end

-- These have no method. An error is what the library reports.
local function call_c(name, ...)
  local code = tonumber(C[name](...))
  if code ~= 0 then
    local names = { "out_of_range", [9] = "damaged", [10] = "newer_version", [11] = "too_many_keys" }
    ratelimit.last_error = { code = code, name = names[code], field = ffi.string(C.ratelimit_last_error_field()) }
    error(name)
  end
end

-- Returns a time as C gets it. One that no double holds is refused.
local function time(at)
  return at >= 0 and at < 2 ^ 64 and at % 1 == 0 and at or 0xfffffffffffffffeULL
end

function steps.sweep(on, _, at)
  local removed = ffi.new("uint64_t[1]")
  call_c("ratelimit_sweep", on.c, time(at), removed)
  return { removed = tonumber(removed[0]) }
end

function steps.len(on)
  local length = ffi.new("uint64_t[1]")
  call_c("ratelimit_len", on.c, length)
  return { len = tonumber(length[0]) }
end

function steps.stats(on)
  local stats = ffi.new("ratelimit_stats_t")
  call_c("ratelimit_stats", on.c, stats)
  local counts = {}
  for _, kind in ipairs({ "allowed", "denied", "saturated", "exceeds_limit" }) do
    counts[kind] = tonumber(stats[kind])
  end
  return { stats = counts }
end

function steps.save(on)
  local buffer, length = ffi.new("char[?]", 100000), ffi.new("size_t[1]")
  call_c("ratelimit_save", on.c, buffer, 100000, length)
  return { bytes = hex(ffi.string(buffer, length[0])) }
end

function steps.restore(on, step, at)
  local restored, saved = ffi.new("ratelimit_restored"), unhex(step.bytes)
  call_c("ratelimit_restore", on.c, saved, #saved, time(at), restored)
  return { keys = tonumber(restored.keys), changed_policies = tonumber(restored.changed_policies) }
end

function steps.clear(on)
  call_c("ratelimit_clear", on.c)
  return {}
end

-- Calls a function. Returns its result, or its error as the vectors write it.
local function attempt(call, ...)
  ratelimit.last_error = nil
  local ok, result = pcall(call, ...)
  local last = ratelimit.last_error
  if ok then
    return result
  elseif not last then
    error(result, 0)
  end
  local field = (last.code < 9 or last.code > 11) and last.field or nil
  return { error = { code = last.code, name = last.name, field = field, offset = last.offset } }
end

local function equal(a, b)
  if type(a) ~= "table" or type(b) ~= "table" then
    return a == b
  end
  for name, value in pairs(a) do
    if not equal(value, b[name]) then
      return false
    end
  end
  for name in pairs(b) do
    if a[name] == nil then
      return false
    end
  end
  return true
end

local passed, failed = 0, 0

local function expect(test, expected, got, where)
  -- C has only integers, so a number with a fraction is out of range.
  if expected.error and (expected.error.code == 2 or expected.error.code == 7) then
    expected.error.code, expected.error.name = 1, "out_of_range"
  end
  if equal(expected, got) then
    passed = passed + 1
  else
    failed = failed + 1
    local shown = { test.name .. (where or ""), test.why, json.encode(expected), json.encode(got) }
    io.stderr:write(("%s: %s\n  expected %s\n  got      %s\n"):format(unpack(shown)))
  end
end

-- The functions return the result of a case as the vectors write it.
local cases = {}

function cases.world(test)
  local on, decisions = limiter(test.policies, test), {}
  for index, step in ipairs(test.steps) do
    local at = step.now_ms and number(step.now_ms)
    local got = attempt(steps[step.op], on, step, at, decisions)
    decisions[index] = got.kind and got
    expect(test, step.expect, got.kind and plain(decision(got)) or got, " step " .. index - 1)
  end
  on:close()
end

function cases.config(test)
  limiter(test.policies, test):close()
  return { accepted = true }
end

function cases.text(test)
  local made = tostring(ratelimit.new(test.text))
  local same = made == tostring(limiter(test.expect.policies)) and made == tostring(ratelimit.new(made))
  return { policies = same and test.expect.policies, canonical = made }
end

function cases.address(test)
  local found = ratelimit.client(bytes(test.text), {}, { ipv6_prefix = test.ipv6_prefix })
  return { key = found ~= "unknown" and found or null }
end

function cases.client(test)
  local found, untrusted = ratelimit.client(bytes(test.peer), map(test.lines, bytes), test.options)
  return { key = found, untrusted_field = untrusted }
end

local function written(text)
  return text:match("^[ -~]*$") and { text = text } or { hex = hex(text) }
end

-- Calls a function with an array of ratelimit_part, a buffer and its length. Returns what it writes.
local function write(call, list)
  local parts, buffer, length = ffi.new("ratelimit_part[?]", #list), ffi.new("char[?]", 100000), ffi.new("size_t[1]")
  for index, text in ipairs(list) do
    parts[index - 1].bytes, parts[index - 1].length = text, #text
  end
  assert(call(parts, #list, buffer, 100000, length) == 0)
  return ffi.string(buffer, length[0])
end

function cases.header(test)
  local found = write(C.ratelimit_http_header_key, map(test.lines, bytes))
  return { key = found ~= "" and written(found) or null }
end

function cases.parts(test)
  for _, part in ipairs(test.parts) do
    if part == null then
      -- A list with a missing part is a wrong argument in Lua.
      local on = ratelimit.new("1/s")
      local accepted = pcall(on.check, on, map(test.parts, function(one) return bytes(one) or false end))
      return { joined = accepted and "accepted" or null }
    end
  end
  return { joined = written(write(C.ratelimit_key_join, map(test.parts, bytes))) }
end

function cases.answer(test)
  local made = ratelimit.respond(map(test.limits, function(limit)
    return {
      limiter = limiter(limit.policies),
      decision = decision(limit.decision),
      names = limit.names,
      fields = limit.fields,
      saturated_status = limit.saturated_status,
    }
  end), map(test.accept, bytes))
  -- Fields have no order in Lua.
  local fields = {}
  for index, field in ipairs(test.expect.fields or {}) do
    fields[index] = { field[1], made.fields[field[1]] }
    made.fields[field[1]] = nil
  end
  local refusal = { status = made.status, content_type = made.content_type, body = made.body }
  return {
    fields = next(made.fields) == nil and fields,
    refusal = made.status ~= 0 and refusal or null,
    warning = made.warning ~= "" and made.warning or null,
  }
end

function cases.missing_key(test)
  local status, content_type = ffi.new("uint32_t[1]"), ffi.new("const char *[1]")
  local body = write(function(parts, count, ...)
    return C.ratelimit_http_refusal(nil, parts, count, status, content_type, ...)
  end, map(test.accept, bytes))
  return { refusal = { status = status[0], content_type = ffi.string(content_type[0]), body = body } }
end

function cases.refund(test)
  local ranges, refunds = ffi.new("ratelimit_http_statuses[?]", #test.refund_if, test.refund_if), ffi.new("bool[1]")
  local outcome = ({ none = 0, refused_within = 2 ^ 32 - 1 })[test.outcome] or test.outcome
  local status = tonumber(C.ratelimit_http_refunds(ranges, #test.refund_if, outcome, refunds))
  if status == 0 then
    return { refund = refunds[0] }
  end
  local name = ({ "out_of_range", [8] = "malformed" })[status]
  return { error = { code = status, name = name, field = ffi.string(C.ratelimit_last_error_field()) } }
end

local index = read("index.json")
for _, list in ipairs({ "files", "saved_files", "http_files" }) do
  for _, file in ipairs(index[list]) do
    local tests = read(file.file).cases
    assert(#tests == file.cases, file.file)
    for _, test in ipairs(tests) do
      local got = attempt(cases[test.type], test)
      if got then
        expect(test, test.expect, got)
      end
    end
  end
end
print(("vectors: %d passed, %d failed"):format(passed, failed))
os.exit(failed == 0 and passed > 7000 and 0 or 1)
