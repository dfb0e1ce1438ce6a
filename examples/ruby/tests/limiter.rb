# frozen_string_literal: true

# What the vectors cannot show: threads, messages, and that memory is freed.

require "rack"
require "tmpdir"
require_relative "../ratelimit"

def expect(expected, got, what)
  return if got == expected

  abort "#{what}: expected #{expected.inspect}, got #{got.inspect}"
end

def message
  yield
rescue ArgumentError, TypeError => error
  error.message
end

# Threads that share a limit get exactly its permits.
limiter = RateLimit::Limiter.new("20000/day")
allowed = Array.new(8) { Thread.new { (1..4000).count { limiter.check("ada", now_ms: 0).allowed? } } }.sum(&:value)
expect 20_000, allowed, "requests that passed in 8 threads"

expect "cost is -1, must be from 1 to 4294967295", message { limiter.check("ada", cost: -1) }, "a negative cost"
expect "cost is 1.5, must be from 1 to 4294967295", message { limiter.check("ada", cost: 1.5) }, "a fraction"
expect "expected a string, got nil", message { limiter.check(nil) }, "a missing key"
expect "expected a string, got 5", message { limiter.check(["ada", 5]) }, "a part that is a number"
expect 'on_store_error is "alow", must be one of: default, deny, local, allow',
       message { RateLimit::Limiter.new("1/s", on_store_error: "alow") }, "an unknown word"
default = File.read("#{RateLimit::C::PREFIX}/include/ratelimit.h")[/RATELIMIT_DEFAULT_MAX_IDENTITIES (\d+)/, 1].to_i
expect default, RateLimit::DEFAULT_MAX_IDENTITIES, "max_identities"

# The middleware of config.ru refunds a login that succeeds, so only failed ones are limited.
Rack::Builder.parse_file(File.expand_path("../config.ru", __dir__))
login = Limited.new(->(env) { [env["status"], {}, []] }, "sliding 2/hour", refund_if: [100..399]) { |env| env["name"] }
statuses = [200, 200, 200, 401, 401, 401].map { |status| login.call("name" => "ada", "status" => status).first }
expect [200, 200, 200, 401, 401, 429], statuses, "logins"
expect 200, login.call("name" => "bob", "status" => 200).first, "the login of another name"

# A limiter has its file open until it is closed or collected.
Dir.mktmpdir do |folder|
  files = -> { Dir["/proc/self/fd/*"].count { |link| File.symlink?(link) && File.readlink(link).start_with?(folder) } }
  closed = RateLimit::Limiter.new("sliding 1/day", path: "#{folder}/limits", name: "test")
  expect true, closed.check("ada").allowed?, "the first request"
  expect 1, files.call, "open files"
  closed.close
  expect 0, files.call, "open files after close"
  expect "limiter is NULL", message { closed.check("ada") }, "a closed limiter"
  again = RateLimit::Limiter.new("sliding 1/day", path: "#{folder}/limits", name: "test")
  expect false, again.check("ada").allowed?, "the second request"
  Array.new(20) { RateLimit::Limiter.new("sliding 1/day", path: "#{folder}/limits", name: "test") }.clear
  GC.start
  expect true, files.call < 20, "that collected limiters are freed"
end

# A refund goes to who decided.
Dir.mktmpdir do |folder|
  alone = RateLimit::Limiter.new("sliding 1/day", store: "unix://#{folder}/missing", name: "a")
  decision = alone.check("ada")
  expect [true, 1], [decision.degraded?, alone.refund("ada", decision)], "a refund without the store"
end

# A job queue can carry a decision.
queues = { marshal: ->(decision) { Marshal.load(Marshal.dump(decision)) },
           json: ->(decision) { RateLimit::Decision.from_json(decision.to_json) },
           job: ->(decision) { RateLimit::Decision.from_json(JSON.parse(JSON.generate(["ada", decision])).last) } }
queues.each do |name, carry|
  Dir.mktmpdir do |folder|
    producer, worker = Array.new(2) { RateLimit::Limiter.new("sliding 9/day", path: "#{folder}/limits", name: "a") }
    expect 4, worker.refund("ada", carry.call(producer.check("ada", cost: 4))), "a refund after #{name}"
    alone = RateLimit::Limiter.new("sliding 1/day", store: "unix://#{folder}/none", name: "a")
    expect 1, alone.refund("ada", carry.call(alone.check("ada"))), "a refund to the fallback after #{name}"
    never = producer.check("ada", cost: 10)
    expect never.to_h, carry.call(never).to_h, "a denial after #{name}"
  end
end
expect "at_ms is nil, must be the integer from as_json",
       message { RateLimit::Decision.from_json(limiter.check("bob").as_json.except("at_ms")) }, "a missing field"
puts "limiter: ok"
