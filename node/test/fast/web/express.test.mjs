// What only Express has. Configurations of express-rate-limit run with both packages, and must give the same answers.
import express from "express";
import * as theirs from "express-rate-limit";
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Limiter, ManualClock, shared } from "ratelimit-rs";
import * as ours from "ratelimit-rs/express";
import { seen, served, statuses } from "../../support/servers.mjs";
import { expectWarnings, warnings } from "../../support/web-warnings.mjs";
import { deadlineMs } from "../../support/time.mjs";
import { until } from "../../support/programs.mjs";

function serve(context, middlewares, app = express()) {
  app.use(middlewares, (request, response) => {
    const { limit, remaining, key, resetTime } = request.quota ?? request.rateLimit ?? {};
    response.json({ limit: String(limit), remaining: String(remaining), key, hasTime: resetTime instanceof Date });
  });
  app.use((error, _, response, _next) => response.status(418).send(error.message));
  return served(context, createServer(app));
}

const CONFIGURATIONS = {
  "a text as message": {},
  "JSON and a status": { message: { error: "slow down" }, statusCode: 503 },
  "only a status": { message: undefined, statusCode: 403 },
  "a function as message": { message: async (request) => `only ${request.rateLimit.limit}` },
  "a handler": { handler: (_, response, _next, used) => response.status(used.statusCode).json([used.message, used.limit, used.windowMs]) },
  "a handler that passes an error on": { handler: (_, _response, next) => next(new Error("too many")) },
  "draft 6": { standardHeaders: true, legacyHeaders: false },
  "draft 7": { standardHeaders: "draft-7" },
  max: { limit: undefined, max: 1, validate: false },
  "limit and max": { max: 1000 },
  "a numeric string": { limit: "2" },
  "a numeric string as max": { limit: undefined, max: "3" },
  "a numeric string from a function": { limit: () => "2" },
  "the default count and window": { limit: undefined, windowMs: undefined, standardHeaders: "draft-6" },
  "a function as limit": { limit: async (request) => request.path.length + 2 },
  requestWasSuccessful: { skipSuccessfulRequests: true, requestWasSuccessful: async (request) => request.query.call < 2 },
  "requestWasSuccessful for failures": { skipFailedRequests: true, requestWasSuccessful: (request) => request.query.call > 1 },
  requestPropertyName: { requestPropertyName: "quota", keyGenerator: () => "ada" },
};

for (const [title, configuration] of Object.entries(CONFIGURATIONS)) {
  test(`as express-rate-limit: ${title}`, async (context) => {
    // At the start of a window, both packages have the same times.
    const now = 1_800_000_000_000;
    context.mock.method(Date, "now", () => now);
    const options = { windowMs: 900_000, limit: 2, message: "slow down", standardHeaders: false, legacyHeaders: true, ...configuration };
    const [expected, found] = await Promise.all(
      [theirs.rateLimit(options), ours.default({ ...options, clock: new ManualClock(now) })].map(async (limit) => {
        const app = await serve(context, limit);
        const answers = [];
        for (let call = 0; call < 6; call++) answers.push(await app.ask(`/?call=${call}`));
        // Only our denials have no-store.
        return answers.map(({ status, body, headers: { date, "cache-control": _, ...headers } }) => ({ status, body, headers }));
      }),
    );
    assert.deepEqual(found, expected);
    assert.notEqual(found.at(-1).status, 200);
    expectWarnings();
  });
}

test("as express-rate-limit: no arguments, and Infinity", async (context) => {
  for (const given of [[], [{ limit: Infinity }], [{ max: Infinity }], [{ limit: async () => Infinity }]]) {
    const [expected, found] = await Promise.all([theirs, ours].map(async ({ rateLimit }) => {
      const app = await serve(context, rateLimit(...given));
      const { limit, remaining } = JSON.parse((await app.ask("/")).body);
      // Without options there is no manual clock. Even if a window ends, the default denies one of these.
      return [limit, remaining, (await statuses(app, "/", 10)).includes(429)];
    }));
    assert.deepEqual(found, expected);
  }
});

test("a handler that calls next lets the request pass", async (context) => {
  const app = await serve(context, ours.rateLimit({ limit: 0, identifier: "soft", handler: (_, _response, next) => next() }));
  const { status, headers } = await app.ask("/");
  assert.deepEqual([status, headers["retry-after"], headers["ratelimit-policy"]], [200, undefined, '"soft";q=0;w=60']);
});

test("an IPv4 address has the same key with and without a port, which only the engine parses", () => {
  const octets = [...Array(300).keys(), "", "00", "01", "010", "1000", "1.", "1.1", "a"];
  const addresses = octets.flatMap((octet) => [`${octet}.2.3.4`, `1.2.${octet}.4`, `1.2.3.${octet}`]);
  const keyOf = (ip) => ours.byIp()({ ip, headers: {} });
  for (const ip of [...addresses, "1.2.3", "1234"]) assert.equal(keyOf(ip), keyOf(`${ip}:80`), ip);
  expectWarnings(/^unknown_peer/);
});

test("ipKeyGenerator returns other strings unchanged, except a list that ends in an address", () => {
  for (const id of ["user-7", "1234", "Lovelace, Ada", "203.0.113.9,ada", "unknown"]) {
    assert.deepEqual([ours.ipKeyGenerator(id), theirs.ipKeyGenerator(id)], [id, id]);
  }
  for (const missing of ["", undefined, null]) assert.equal(ours.ipKeyGenerator(missing), "unknown");
  expectWarnings();
  for (const list of ["192.0.2.1, 203.0.113.9", "forged,2001:db8::1", "forged, 203.0.113.9:443, ", ", 203.0.113.9"]) {
    assert.equal(ours.ipKeyGenerator(list), "unknown");
  }
  expectWarnings(/^unknown_peer: ipKeyGenerator got a list.*byIp/);
});

test("resetKey takes request.ip, and ipKeyGenerator gives the same keys", async (context) => {
  context.after(() => (seen.peer = "127.0.0.1"));
  for (const count of [1, () => 1]) {
    const limit = ours.rateLimit({ limit: count, clock: new ManualClock() });
    const app = await serve(context, limit);
    for (seen.peer of ["::ffff:192.0.2.1", "2001:db8:1:2ff::7"]) {
      assert.deepEqual(await statuses(app, "/", 2), [200, 429]);
      await limit.resetKey(seen.peer);
      assert.deepEqual(await statuses(app, "/", 2), [200, 429]);
      assert.equal(ours.ipKeyGenerator(seen.peer), theirs.ipKeyGenerator(seen.peer));
    }
  }
});

test("resetKey warns once of a network with another prefix than the limit's", async (context) => {
  context.after(() => (seen.peer = "127.0.0.1"));
  seen.peer = "2001:db8:1:2ff::7";
  for (const [ipv6Subnet, own, other] of [[undefined, 64, 56], [56, 56, 64], [false, 128, 56]]) {
    const limit = ours.rateLimit("sliding 1/day", { ipv6Subnet });
    const app = await serve(context, limit);
    await app.ask("/");
    for (const key of [ours.ipKeyGenerator(seen.peer, own), seen.peer, "192.0.2.1", "team/56", 7]) await limit.resetKey(key);
    expectWarnings();
    assert.deepEqual(await statuses(app, "/", 2), [200, 429]);
    for (const ip of [seen.peer, "2001:db8:7::1"]) await limit.resetKey(ours.ipKeyGenerator(ip, other));
    expectWarnings(new RegExp(`^ignored_option: resetKey .*::/${other}", .*ipKeyGenerator\\(ip, ${own}\\)`));
    assert.deepEqual(await statuses(app, "/", 1), [429]);
  }
  const custom = ours.rateLimit("sliding 1/day", { keyGenerator: ({ ip }) => ours.ipKeyGenerator(ip) });
  await custom.resetKey(ours.ipKeyGenerator(seen.peer));
  expectWarnings();
});

test("resetKey reaches the views, limiters and middleware that a function returns", async (context) => {
  const [local, stored] = [new Limiter("sliding 9/day"), shared("sliding 9/day", { name: "reset", store: "memory://" })];
  const plans = [
    () => local.withLimits("sliding 1/day"), () => ({ limit: stored.withLimits("sliding 1/day") }),
    ...[new Limiter("sliding 1/day"), ours.rateLimit(() => "sliding 1/day")].map((plan) => () => plan),
  ];
  for (const plan of plans) {
    const limit = ours.rateLimit(plan);
    const app = await serve(context, limit);
    assert.deepEqual(await statuses(app, "/", 2), [200, 429]);
    await limit.resetKey("127.0.0.1");
    assert.deepEqual(await statuses(app, "/", 2), [200, 429]);
  }
  const counted = ours.rateLimit(() => "1/day", { name: "counted", store: () => 1, deadlineMs });
  await (await serve(context, counted)).ask("/");
  await counted.resetKey("127.0.0.1");
  expectWarnings(/^ignored_option: resetKey/);
});

test("resetKey warns and resolves if the client has left, so that request.ip is undefined", async () => {
  await ours.rateLimit("sliding 1/day").resetKey(undefined);
  expectWarnings(/^reset_failed: .*undefined.*reset\(request\)/);
});

test("a resetKey that fails rejects if it is awaited, and otherwise only warns", async () => {
  const down = Object.assign(new Limiter("sliding 1/day"), { reset: () => Promise.reject(new Error("down")) });
  for (const [given, key, error] of [[down, "ada", /down/], ["sliding 1/day", [undefined, "ada"], /undefined/]]) {
    const limit = ours.rateLimit(given);
    limit.resetKey(key);
    // An unhandled rejection fails the test by now.
    await new Promise(setImmediate);
    expectWarnings(new RegExp(`^reset_failed: .*${error.source}`));
    await assert.rejects(limit.resetKey(key), error);
  }
});

test("wrong options of express-rate-limit are errors with their own names", () => {
  for (const [options, message] of [
    [{ max: -1 }, /^max is -1/], [{ windowMs: 0, limit: () => 1 }, /^windowMs is 0/], [{ statusCode: "429" }, /^statusCode is "429"/],
    [{ handler: "no" }, /^handler is "no"/], [{ windowMs: 1000, limit: "" }, /^limit is ""/], [undefined, /^limit is undefined/],
    [{ limit: -1, max: 5 }, /^limit is -1/], [{ windowMs: "soon", limit: Infinity }, /^windowMs is "soon"/],
    [Promise.resolve({ limit: 100 }), /^the limit is missing/], [new Map([["free", "100/minute"]]), /^the limit is missing/],
  ]) assert.throws(() => ours.rateLimit(options), { message });
});

test("an application that trusts every proxy gets a warning", async (context) => {
  for (const [trust, ...expected] of [[1], ["loopback"], [true, /^spoofable_address/], [() => true, /^spoofable_address/]]) {
    const app = await serve(context, ours.rateLimit("sliding 1/day"), express().set("trust proxy", trust));
    assert.deepEqual(await statuses(app, "/", 2, { headers: [["x-forwarded-for", "203.0.113.1"]] }), [200, 429]);
    expectWarnings(...expected);
  }
});

test("a header that a login has replaced is the key, not what the client sent", async (context) => {
  const logIn = (request, _, next) => ((request.headers["x-user"] = "ada"), next());
  const app = await serve(context, [logIn, ours.rateLimit("sliding 1/day", { key: ours.byHeader("x-user") })]);
  const as = async (user) => (await app.ask("/", { headers: [["x-user", user]] })).status;
  assert.deepEqual([await as("bob"), await as("eve")], [200, 429]);
});

test("an onDenied that does not answer causes a warning, and can still answer", async (context) => {
  let open;
  const app = await serve(context, ours.rateLimit("0/day", { onDenied: (_, response) => void (open = response) }));
  const asked = app.ask("/");
  await until(() => warnings.length, Boolean);
  expectWarnings(/^wrong_result: onDenied/);
  open.send("late");
  assert.equal((await asked).body, "late");
});

test("node:http alone can call the middleware", async (context) => {
  const limit = ours.rateLimit("sliding 1/day");
  const app = await served(context, createServer((request, response) => limit(request, response, () => response.end())));
  assert.deepEqual(await statuses(app, "/", 2), [200, 429]);
});

test("the middleware's promise resolves after its decision", async (context) => {
  for (const key of [() => "ada", () => sleep(1, "ada")]) {
    const limit = ours.rateLimit("sliding 1/day", { key });
    const outer = (request, response, next) => limit(request, response, () => {}).then(() => response.headersSent || next());
    assert.deepEqual(await statuses(await serve(context, outer), "/", 2), [200, 429]);
  }
});

/** Servers that continue when a middleware's promise resolves, with what they do to a request and its response. */
const CONTINUING = {
  Restify(request, response) {
    request.serverName = "restify";
    const { writeHead } = response;
    response.writeHead = (...given) => void writeHead.apply(response, given);
  },
  "Nitro's h3"(request) {
    request.originalUrl = request.url;
  },
};

for (const [name, prepare] of Object.entries(CONTINUING)) {
  test(`${name} runs only allowed requests, once`, async (context) => {
    for (const [options, expected] of [
      [{}, [200, 429]],
      [{ key: () => sleep(1, "ada") }, [200, 429]],
      [{ key: () => Promise.reject(new Error("expected")) }, [500, 500]],
      [{ onDenied: (_, response) => void setImmediate(() => response.end()) }, [200, 429]],
      [{ onDenied: (_request, _response, _decision, next) => next() }, [200, 200]],
    ]) {
      const limit = ours.rateLimit("sliding 1/day", options);
      let runs = 0;
      const server = createServer((request, response) => {
        const next = (error) => {
          if (error) response.statusCode = 500;
          else runs += 1;
          response.end();
        };
        prepare(request, response);
        limit(request, response, next)?.then(next);
      });
      assert.deepEqual(await statuses(await served(context, server), "/", 2), expected);
      assert.equal(runs, expected.filter((status) => status === 200).length);
    }
  });
}

test("require returns the function, with every export as a property", () => {
  const required = createRequire(import.meta.url)("ratelimit-rs/express");
  assert.deepEqual([required.rateLimit, required.default, required.__esModule], [required, required, true]);
  assert.deepEqual(Object.keys(required).sort(), Object.keys(ours));
});

test("a computed count is rounded down, and a huge one means no limit", async (context) => {
  for (const [count, expected] of [[2.5, [200, 200, 429]], [0.5, [200, 429]], [Number.MAX_SAFE_INTEGER, [200, 200]]]) {
    const app = await serve(context, [ours.rateLimit({ limit: () => count, clock: new ManualClock() })]);
    assert.deepEqual(await statuses(app, "/", expected.length), expected, String(count));
  }
});

test("a limit that fails open does not report 0 remaining requests", async (context) => {
  const store = () => Promise.reject(new Error("down"));
  const limit = ours.rateLimit({ limit: 5, name: "down", store, deadlineMs, legacyHeaders: true, standardHeaders: "draft-6" });
  const { status, headers } = await (await serve(context, [limit])).ask("/");
  assert.deepEqual([status, headers["x-ratelimit-remaining"], headers["ratelimit-remaining"]], [200, undefined, undefined]);
  warnings.length = 0;
});
