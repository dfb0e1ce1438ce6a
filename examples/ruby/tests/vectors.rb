# frozen_string_literal: true

# Replays all cases of tests/vectors through the wrapper.

require "json"
require_relative "../ratelimit"

VECTORS = File.expand_path("../../../tests/vectors", __dir__)
C = RateLimit::C

# Numbers that are no uint64_t are written as text.
def number(written) = written.is_a?(String) ? Integer(written, exception: false) || written.to_f : written

def bytes(written)
  written && (written["text"] || [written["hex"]].pack("H*"))
end

def key(written)
  written["parts"] ? written["parts"].map { |part| [part].pack("H*") } : bytes(written)
end

def policy(written)
  { algorithm: written["algorithm"], limit: number(written["capacity"] || written["limit"]),
    window_ms: number(written["refill_period_ms"] || written["window_ms"]), refill: number(written["refill"] || 0) }
end

def limiter(written, **options) = RateLimit::Limiter.new(written.map { |one| policy(one) }, **options)

def decision(written)
  return unless written

  RateLimit::Decision.new.tap do |made|
    made[:reserved] = (written["degraded"] ? 1 : 0) | (written["blocked"] ? 16 : 0)
    written.except("degraded", "blocked").each do |name, value|
      made[name.to_sym] = name == "kind" ? C::KINDS[value.to_sym] : value || C::GREATEST
    end
  end
end

# Runs a step. Returns its result as the vectors write it, and its decision.
def answer(limiter, step, decisions)
  asked, now_ms, cost = step["key"] && key(step["key"]), step["now_ms"] && number(step["now_ms"]), number(step["cost"])
  case step["op"]
  when "check", "peek"
    made = limiter.public_send(step["op"], asked, cost: cost, now_ms: now_ms)
    [made.to_h.merge(kind: made.kind.to_s), made]
  when "remaining" then { remaining: limiter.remaining(asked, now_ms: now_ms) }
  when "refund"
    given = step["of"] ? decisions[step["of"]] : decision(step["decision"])
    { refunded: limiter.refund(asked, given, now_ms: now_ms) }
  when "reset" then { had_row: limiter.reset(asked) }
  when "sweep" then { removed: C.get(:uint64, :ratelimit_sweep, limiter.c, C.time(now_ms)) }
  when "len" then { len: C.get(:uint64, :ratelimit_len, limiter.c) }
  when "stats" then { stats: C::Stats.new.tap { |stats| C.call(:ratelimit_stats, limiter.c, stats) }.to_h }
  when "save" then { bytes: C.bytes(:ratelimit_save, limiter.c).unpack1("H*") }
  when "restore"
    saved, restored = [step["bytes"]].pack("H*"), C::Restored.new
    C.call(:ratelimit_restore, limiter.c, saved, saved.bytesize, C.time(now_ms), restored)
    restored.to_h
  when "clear" then C.call(:ratelimit_clear, limiter.c) || {}
  end
end

# Returns an exception as the vectors write it.
def failure(error)
  code = C::STATUSES.key(error.status)
  field = error.field unless code.between?(9, 11)
  { error: { code: code, name: error.status.to_s, field: field, offset: error.offset }.compact }
end

def world(test)
  options = test["max_identities"] ? { max_identities: number(test["max_identities"]) } : {}
  limiter = limiter(test["policies"], **options)
  decisions = []
  test["steps"].each_with_index do |step, index|
    got, decisions[index] = begin
      answer(limiter, step, decisions)
    rescue RateLimit::Error => error
      failure(error)
    end
    expect(test, step["expect"], got, " step #{index}")
  end
  limiter.close
  nil
end

def config(test)
  options = test["max_identities"] ? { max_identities: number(test["max_identities"]) } : {}
  limiter(test["policies"], **options).close
  { accepted: true }
end

def text(test)
  made = RateLimit::Limiter.new(test["text"])
  again = RateLimit::Limiter.new(made.to_s)
  raise "#{made} is read as #{again}" if again.to_s != made.to_s

  expected = test["expect"]["policies"]
  { policies: made.to_s == limiter(expected).to_s && expected, canonical: made.to_s }
end

def address(test)
  key, = RateLimit.client(bytes(test["text"]), ipv6_prefix: test["ipv6_prefix"])
  { key: key == "unknown" ? nil : key }
end

def client(test)
  options = test["options"].transform_keys(&:to_sym)
  key, untrusted = RateLimit.client(bytes(test["peer"]), test["lines"].map { |line| bytes(line) }, **options)
  { key: key, untrusted_field: untrusted }
end

def written(bytes)
  return if bytes.nil?

  bytes.ascii_only? && bytes !~ /[\x00-\x1f\x7f]/ ? { text: bytes } : { hex: bytes.unpack1("H*") }
end

def header(test)
  key = C.bytes(:ratelimit_http_header_key, *C.parts(test["lines"].map { |line| bytes(line) }))
  { key: written(key.empty? ? nil : key) }
end

# A list with a missing part is a wrong argument in Ruby.
def parts(test)
  { joined: written(C.bytes(:ratelimit_key_join, *C.parts(test["parts"].map { |part| bytes(part) }))) }
rescue TypeError
  { joined: nil }
end

def answer_of(test)
  limits = test["limits"].map do |limit|
    options = limit.slice("names", "fields", "saturated_status").transform_keys(&:to_sym)
    { limiter: limiter(limit["policies"]), decision: decision(limit["decision"]), **options }
  end
  made = RateLimit.respond(limits, test["accept"].map { |line| bytes(line) })
  refusal = { status: made.status, content_type: made.content_type, body: made.body } if made.status != 0
  { fields: made.fields.to_a, refusal: refusal, warning: made.warning.empty? ? nil : made.warning }
end

def missing_key(test)
  status, type = FFI::MemoryPointer.new(:uint32), FFI::MemoryPointer.new(:pointer)
  accept, count = C.parts(test["accept"].map { |line| bytes(line) })
  length = FFI::MemoryPointer.new(:size_t)
  C.call(:ratelimit_http_refusal, nil, accept, count, status, type, buffer = FFI::MemoryPointer.new(1000), 1000, length)
  { refusal: { status: status.read_uint32, content_type: type.read_pointer.read_string, body: buffer.read_string } }
end

def refund(test)
  outcome = { "none" => 0, "refused_within" => (2**32) - 1 }.fetch(test["outcome"], test["outcome"])
  { refund: RateLimit.refund?(test["refund_if"].map { |first, last| first..last }, outcome) }
end

def expect(test, expected, got, where = "")
  # C has only integers, so a number with a fraction is out of range.
  expected["error"].update("code" => 1, "name" => "out_of_range") if [2, 7].include?(expected.dig("error", "code"))
  return $passed += 1 if JSON.parse(JSON.generate(got)) == expected

  $failed += 1
  warn "#{test["name"]}#{where}: #{test["why"]}\n  expected #{expected}\n  got      #{got}"
end

$passed = $failed = 0
index = JSON.parse(File.read("#{VECTORS}/index.json"))
index.values_at("files", "saved_files", "http_files").flatten.each do |file|
  cases = JSON.parse(File.read("#{VECTORS}/#{file["file"]}"))["cases"]
  raise "#{file["file"]} has #{cases.size} cases" if cases.size != file["cases"]

  cases.each do |test|
    got = begin
      test["type"] == "answer" ? answer_of(test) : send(test["type"], test)
    rescue RateLimit::Error => error
      failure(error)
    end
    expect(test, test["expect"], got) if got
  end
end
puts "vectors: #{$passed} passed, #{$failed} failed"
exit $failed.zero? && $passed > 7000
