# compare.py says what this does.
require_relative "../../examples/ruby/ratelimit"

limiter = RateLimit::Limiter.new("1000000000/hour", **(ARGV[1] ? { path: ARGV[1], name: "bench" } : {}))
passes = Integer(ARGV[0])
keys = Array.new(1000) { |number| "user:#{number}" }
times = Array.new(2) do
  start = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  keys.cycle(passes) { |key| limiter.check(key).allowed? or abort "refused" }
  Process.clock_gettime(Process::CLOCK_MONOTONIC) - start
end
puts times.last / passes / keys.size
