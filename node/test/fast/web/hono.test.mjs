// What only Hono has. Configurations of hono-rate-limiter run with both packages, and must give the same responses.
import { Hono } from "hono";
import { rateLimiter } from "hono-rate-limiter";
import { HTTPException } from "hono/http-exception";
import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/hono";
import { expectWarnings } from "../../support/web-warnings.mjs";

const keyGenerator = () => "ada";

function appOf(limit) {
  return new Hono().use(limit).get("/", (context) => {
    const { limit, remaining, resetTime } = context.get("quota") ?? context.get("rateLimit");
    return context.json({ limit, remaining, resetTime });
  });
}

const CONFIGURATIONS = {
  "a string as message": {},
  "JSON and a status": { message: { error: "slow down" }, statusCode: 503 },
  "only a status": { message: undefined, statusCode: 403 },
  "a function as message": { message: async (context) => `only ${context.get("rateLimit").limit}` },
  "a handler": { handler: (context, _, used) => context.json([used.message, used.limit, used.windowMs], used.statusCode) },
  "a handler that sets no status": { handler: (context) => context.text("from the cache") },
  "a handler that throws": { handler() { throw new HTTPException(429, { message: "too many" }); } },
  "true as standardHeaders": { standardHeaders: true },
  "draft 7": { standardHeaders: "draft-7" },
  "the default count and window": { limit: undefined, windowMs: undefined },
  "a function as limit": { limit: async (context) => context.req.path.length + 2 },
  requestPropertyName: { requestPropertyName: "quota" },
  skipFailedRequests: { skipFailedRequests: true, requestWasSuccessful: (context) => context.req.query("call") > 1 },
};

for (const [title, configuration] of Object.entries(CONFIGURATIONS)) {
  test(`as hono-rate-limiter: ${title}`, async (context) => {
    // At the start of a window, both packages have the same times.
    const now = 1_800_000_000_000;
    context.mock.method(Date, "now", () => now);
    const options = { windowMs: 900_000, limit: 2, message: "slow down", standardHeaders: "draft-6", keyGenerator, ...configuration };
    const [expected, found] = await Promise.all([rateLimiter(options), rateLimit({ ...options, clock: new ManualClock(now) })].map(async (limit) => {
      const app = appOf(limit);
      const responses = [];
      for (let call = 0; call < 6; call++) {
        const response = await app.request(`/?call=${call}`);
        response.headers.delete("cache-control"); // Only our denials have no-store.
        responses.push([response.status, Object.fromEntries(response.headers), await response.text()]);
      }
      return responses;
    }));
    assert.deepEqual(found, expected);
    assert.ok("retry-after" in found.at(-1)[1]);
    expectWarnings();
  });
}

test("a handler that calls next lets the request pass", async () => {
  const { status, headers } = await appOf(rateLimit({ limit: 0, keyGenerator, handler: (_, next) => next() })).request("/");
  assert.deepEqual([status, headers.get("retry-after"), headers.get("ratelimit-policy")], [200, null, '"default";q=0;w=60']);
  expectWarnings();
});

test("the headers of an older draft reach a Response that the handler constructs", async () => {
  const app = new Hono().use(rateLimit({ keyGenerator, standardHeaders: "draft-6" }), () => new Response());
  assert.equal((await app.request("/")).headers.get("ratelimit-remaining"), "4");
});

test("an exception from onDenied keeps its own Retry-After, and one from an earlier middleware is replaced", async () => {
  const res = new Response(null, { headers: { "Retry-After": "7" } });
  const earlier = (context, next) => (context.header("Retry-After", "1"), next());
  for (const [onDenied, expected] of [[() => { throw new HTTPException(429, { res }); }, "7"], [undefined, "86400"]]) {
    const app = new Hono().use(earlier).route("/", appOf(rateLimit("1/day", { keyGenerator, onDenied, clock: new ManualClock(0) })));
    await app.request("/");
    assert.equal((await app.request("/")).headers.get("retry-after"), expected);
  }
});

test("an option of hono-rate-limiter without an equivalent is an error", () => {
  for (const [options, message] of [
    [{ requestStorePropertyName: "store" }, /call its reset/], [{ store: { increment() {} } }, /^store is an object/],
    [{ binding: {} }, /^binding is not an option here: .*Durable Objects/], [{ statusCode: 99 }, /^statusCode is 99/],
  ]) assert.throws(() => rateLimit({ keyGenerator, ...options }), { message });
});
