// Each option of each middleware works, or is an error at start, or warns once.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Limiter, shared } from "ratelimit-rs";
import { byIp, clearLimits, disableLimits, rateLimit } from "ratelimit-rs/fetch";
import { rateLimit as onNext } from "ratelimit-rs/next";
import { startRedis } from "../../support/redis.mjs";
import { frameworks, start, statuses } from "../../support/servers.mjs";
import { expectWarnings } from "../../support/web-warnings.mjs";
import { deadlineMs } from "../../support/time.mjs";

const redis = await startRedis();
after(() => redis.server.kill("SIGKILL"));

const TWO = "sliding 2/day";
const key = () => "ada";
const [LIMITED, UNLIMITED, FAILED, ONE] = [[200, 200, 429], [200, 200, 200], [500, 500, 500], [200, 429, 429]];
const fail = () => { throw new Error("no session"); };
const inTurn = (...results) => () => results.shift();
const counter = (count = 0) => () => (count += 1);
let stores = 0;
/** A new function store. Its source text is its own, or the stores of all frameworks would look like one per request. */
const freshStore = (source = `store ${stores++}`) => Object.assign(counter(), { toString: () => source });
const unable = (refund, own = new Limiter(TWO)) => ({ policies: own.policies, check: (key) => own.check(key), refund });

/** A title, the limit, its options, the statuses of three requests, and the warnings. */
const cases = (name) => [
  ["an integer as key", TWO, { key: inTurn(42, "42", 42n) }, LIMITED],
  ["0 as key", TWO, { keyGenerator: async () => 0, key: undefined }, LIMITED],
  ["lists in a list", TWO, { key: [key, [key, async () => ["user", 42]]] }, LIMITED],
  ["different lists in a list", "sliding 1/day", { key: inTurn([["a", "b"], "c"], ["a", ["b", "c"]], ["a", "b", "c"]) }, UNLIMITED],
  ["no key", TWO, { key: async () => {} }, UNLIMITED, /^missing_key: .*onMissingKey/],
  ["a missing part", TWO, { key: () => ["user", undefined] }, UNLIMITED, /^missing_key/],
  ["false as key", TWO, { key: () => false }, FAILED],
  ["byIp() in a text", TWO, { key: () => `guest ${byIp()}` }, FAILED],
  ["a key that rejects", TWO, { key: [async () => fail(), fail] }, FAILED],
  ["an async cost", TWO, { cost: async () => 2 }, ONE],
  ["no cost", TWO, { cost() {} }, LIMITED, /^wrong_result: cost/],
  ["NaN as cost", TWO, { cost: () => NaN }, FAILED],
  ["a cost that throws", TWO, { cost: fail }, FAILED],
  ["an async skip", TWO, { skip: async () => false }, LIMITED],
  ["an async skip that skips", TWO, { skip: async () => true }, UNLIMITED],
  ["a skip that returns a function", TWO, { skip: () => key }, UNLIMITED, /^wrong_result: skip/],
  ["a skip that throws", TWO, { skip: fail }, FAILED],
  ["an async refundIf", TWO, { refundIf: async () => false }, LIMITED],
  ["an async refundIf that refunds", TWO, { refundIf: async (_, request) => request !== undefined }, UNLIMITED],
  ["a refundIf that rejects", TWO, { refundIf: async () => fail() }, LIMITED, /^refund_failed: .*no session/],
  ["a refundIf without a result", TWO, { refundIf() {} }, LIMITED, /^wrong_result: refundIf/],
  ["a refund that throws", unable(fail), { refundIf: [[200, 299]] }, LIMITED, /^refund_failed/],
  ["plans as text", inTurn("sliding 2/day", "sliding 2 per day", new Limiter(TWO).policies), {}, LIMITED],
  ["a limiter as plan", ((limiter) => async () => limiter)(new Limiter(TWO)), {}, LIMITED],
  ["a plan with options", () => ({ limit: TWO, cost: 2 }), { cost: 1 }, ONE],
  ["null as plan", () => null, {}, UNLIMITED],
  ["an unknown plan", () => {}, {}, UNLIMITED, /^missing_limit: .*undefined/],
  ["a number as plan", () => 5, {}, FAILED],
  ["a store", TWO, { name, store: redis.url, deadlineMs }, LIMITED],
  ["plans in that store", () => "sliding 2 per day", { name, store: redis.url, deadlineMs }, [429, 429, 429]],
  ["an undefined store", TWO, { store: undefined, onStoreError: "deny" }, LIMITED],
];

/** The same for options that warn at start. */
const ignored = () => [
  [new Limiter(TWO), { maxIdentities: 5 }, LIMITED, /^ignored_option: maxIdentities/],
  [new Limiter(TWO), { store: redis.url }, LIMITED, /^ignored_option: store/],
  [TWO, { name: "a", names: ["b"] }, LIMITED, /^ignored_option: name/],
  [TWO, { key: undefined, keyGenerator: key, ipv6Subnet: 48 }, LIMITED, /ipv6Subnet/],
  [TWO, { skipSuccessfulRequests: true, refundIf: [] }, LIMITED, /skipSuccessfulRequests/],
  [TWO, { skipSuccessfulRequests: "true" }, LIMITED, /it is "true"/],
  [TWO, { skipSuccessfulRequests: true, skipFailedRequests: true }, UNLIMITED, /no request counts/],
  [TWO, { requestWasSuccessful: key }, LIMITED, /requestWasSuccessful/],
  [shared("2/366d", { name: "a", store: freshStore(), deadlineMs }), { cost: 2, refundIf: () => true }, LIMITED, /: cost/, /: refundIf/],
  [() => "2/366d", { name: "a", store: freshStore(), deadlineMs, cost: () => 2 }, LIMITED, /^ignored_option: cost/],
];

const WRONG = [
  [{ keys: 1 }, /^unknown option keys/],
  [{ cost: 0 }, /^cost is 0/],
  [{ enabled: "false" }, /^enabled is "false", must be true or false/],
  [{ enabled: false, skip: true }, /^skip is true/],
  [{ key: "ip" }, /^key is "ip"/],
  [{ name: 5 }, /^name is 5/],
  [{ fields: false }, /^fields is false/],
  [{ saturatedStatus: 429.5 }, /^saturatedStatus is 429.5/],
  [{ refundIf: [200, 399] }, /such as \[\[200, 399\]\]/],
  [{ refundIf: [[400, 200]] }, /^refundIf/],
  [{ ipv6Subnet: 48.5 }, /^ipv6Subnet is 48.5, must/],
  [{ standardHeaders: "draft-5" }, /^standardHeaders is "draft-5"/],
  [{ errorResponseBuilder: key }, /write onDenied/],
  [{ store: redis.url }, /^name is missing/],
  [{ store: {} }, /shared/],
  [{ store: "nowhere", name: "a" }, /redis/],
  [{ store: redis.url, name: "a", deadlineMs: -1 }, /^deadlineMs is -1/],
  [{ onStoreError: "deny" }, /^onStoreError needs store.* pass onStoreError to shared/],
  [{ passOnStoreError: true }, /write onStoreError/],
];

/** Limits a plain handler, and returns how to ask it. */
const plain = (limited, handler = limited(() => new Response("hello"))) => ({ ask: () => handler(new Request("http://localhost/")) });

// It is the first test, because it clears the limits of all earlier ones.
test("clearLimits clears limits in memory, of plans and in Redis, and disableLimits turns them off", async () => {
  const all = [[TWO], [() => TWO], [TWO, { name: "cleared", store: redis.url, deadlineMs }]];
  for (const app of all.map(([limit, options]) => plain(rateLimit(limit, { key, ...options })))) {
    assert.deepEqual(await statuses(app, "/", 3), LIMITED);
    await clearLimits();
    const [outer, inner] = [disableLimits(), disableLimits()];
    inner();
    inner();
    assert.deepEqual(await statuses(app, "/", 3), UNLIMITED);
    outer();
    assert.deepEqual(await statuses(app, "/", 3), LIMITED);
  }
  const own = plain(rateLimit(unable(), { key }));
  await clearLimits();
  await statuses(own, "/", 2);
  expectWarnings(/^not_cleared/);
});

for (const name of Object.keys(frameworks)) {
  const one = (context, limit, options) => start(context, name, () => [{ path: "/", limits: [[limit, { key, ...options }]] }]);

  test(`${name}: whatever a function returns, the limit holds, the request fails or there is a warning`, async (context) => {
    context.mock.method(console, "error", () => {});
    const all = cases(name);
    const routes = all.map(([, limit, options], index) => ({ path: `/${index}`, limits: [[limit, { key, ...options }]] }));
    const app = await start(context, name, () => routes);
    for (const [index, [title, , , expected, ...warnings]] of all.entries()) {
      assert.deepEqual(await statuses(app, `/${index}`, 3), expected, title);
      expectWarnings(...warnings);
    }
  });

  test(`${name}: an option without effect warns at start`, async (context) => {
    for (const [limit, options, expected, ...warnings] of ignored()) {
      const app = await one(context, limit, options);
      expectWarnings(...warnings);
      assert.deepEqual(await statuses(app, "/", 3), expected, String(warnings));
      expectWarnings();
    }
  });

  test(`${name}: a wrong option is an error at start, also beside a plan function`, async (context) => {
    for (const [options, message] of WRONG) {
      for (const limit of [TWO, () => TWO]) await assert.rejects(one(context, limit, options), { message });
    }
  });

  if (name !== "Fastify") {
    test(`${name}: a middleware that a plan function returns keeps its options and its counts`, async (context) => {
      const app = await start(context, name, ({ rateLimit }) => {
        const given = [new Limiter("sliding 5/day"), { key, cost: 2, name: "trial" }];
        const trial = rateLimit(...given);
        return [{ path: "/", limits: [[() => trial, { key: counter(), fields: "legacy" }]] }, { path: "/same", limits: [given] }];
      });
      const { headers } = await app.ask("/");
      assert.deepEqual([headers["ratelimit-policy"], headers["x-ratelimit-remaining"]], ['"trial";q=5;w=86400', "3"]);
      assert.deepEqual(await statuses(app, "/same", 3), ONE);
    });
  }

  // fast/web/express.test.mjs has the case for Express.
  if (!name.startsWith("Express")) {
    test(`${name}: if onDenied gives no response, the client gets the usual one`, async (context) => {
      const { status, body } = await (await one(context, "0/day", { async onDenied() {} })).ask("/");
      assert.deepEqual([status, JSON.parse(body).status], [429, 429]);
      expectWarnings(/^wrong_result: onDenied/);
    });
  }

  if (/^(Express|Fastify)/.test(name)) {
    test(`${name}: a rejection without a reason does not let the request pass`, async (context) => {
      context.mock.method(console, "error", () => {});
      assert.deepEqual(await statuses(await one(context, TWO, { key: () => Promise.reject() }), "/", 3), FAILED);
    });
  }
}

test("byIp names its wrong option and the value", () => {
  for (const [name, value] of [["ipv6Prefix", 48.5], ["trustedProxies", 1.5], ["trustedProxies", true], ["trustedProxies", "1"]]) {
    assert.throws(() => byIp({ [name]: value }), { message: RegExp(`^${name} is ${JSON.stringify(value)}, must`) });
  }
});

test("a limit that is made for each request warns, and equal limits on many routes do not", async () => {
  const make = () => plain(rateLimit("7/day", { key }));
  for (const app of Array.from({ length: 20 }, make)) await app.ask();
  expectWarnings();
  for (let request = 0; request < 20; request++) await make().ask();
  expectWarnings(/^limiter_per_request: the limiter "fixed 7\/day"/);
});

test("a plan function's limiter counts as created with its middleware", async () => {
  const make = () => plain(rateLimit(() => "8/day", { key }));
  for (const app of Array.from({ length: 20 }, make)) await app.ask();
  expectWarnings();
});

test("a plan function that always returns another limit warns", async () => {
  const next = counter();
  await statuses(plain(rateLimit(() => `${next()}/day`, { key })), "/", 1002);
  expectWarnings(/^many_plans/);
});

test("a fetch handler answers after its refunds, because a worker ends them with the response", async () => {
  let refunds = 0;
  const slow = () => unable(() => new Promise(setImmediate).then(() => (refunds += 1)));
  await plain(rateLimit(slow(), { key, refundIf: () => true })).ask();
  assert.equal(refunds, 1);
  await plain((handler) => rateLimit(slow(), { key })(rateLimit("0/day", { key })(handler))).ask();
  assert.equal(refunds, 2);
});

test("a middleware of Next does not see the response, so it refunds nothing", async () => {
  for (const handler of [undefined, () => {}]) {
    const limited = onNext(TWO, { key, refundIf: (status) => status < 400 });
    assert.deepEqual(await statuses(plain(() => limited(handler)), "/", 3), LIMITED);
    expectWarnings(/^ignored_option: refundIf/);
  }
});
