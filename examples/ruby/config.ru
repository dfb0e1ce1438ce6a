# frozen_string_literal: true

# A web service that allows 5 requests a minute to each client. README.md says how to run it.

require_relative "ratelimit"

# Rack middleware. The block returns the key of a request; without it, each client IP address has its own limit.
class Limited
  def initialize(app, policies, trusted_proxies: 0, refund_if: [], **options, &key)
    @app, @refund_if = app, refund_if
    @limiter = RateLimit::Limiter.new(policies, **options)
    @key = key || lambda do |env|
      forwarded = [env["HTTP_X_FORWARDED_FOR"]].compact
      RateLimit.client(env["REMOTE_ADDR"], forwarded, trusted_proxies: trusted_proxies).first
    end
  end

  def call(env)
    key = @key.call(env)
    decision = @limiter.check(key)
    response = RateLimit.respond([{ limiter: @limiter, decision: decision }], [env["HTTP_ACCEPT"]].compact)
    unless decision.allowed?
      headers = response.fields.merge("content-type" => response.content_type, "cache-control" => "no-store")
      return [response.status, headers, [response.body]]
    end

    status, headers, body = @app.call(env)
    @limiter.refund(key, decision) if RateLimit.refund?(@refund_if, status)
    [status, headers.merge(response.fields), body]
  end
end

use Rack::Head
use Limited, "sliding 5/minute"
run ->(_env) { [200, { "content-type" => "text/plain" }, ["hello\n"]] }
