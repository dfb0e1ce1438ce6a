// Views and lockouts in middlewares. tests/web has the rows that run against every framework.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Limiter, ManualClock, shared } from "ratelimit-rs";
import { clearLimits, rateLimit } from "ratelimit-rs/fetch";
import { expectWarnings } from "../../support/web-warnings.mjs";

const key = () => "ada";
const ok = () => new Response();
const ask = (handler, plan) => handler(new Request("http://site/"), plan);

for (const [name, api] of Object.entries({
  "a Limiter": new Limiter("sliding 1/day"),
  "a shared limiter": shared("sliding 1/day", { name: "default", store: "memory://" }),
})) {
  test(`views of ${name} share its counts, show their own numbers and are cleared`, async () => {
    const view = (limit) => api.withLimits(`sliding ${limit}/day`);
    for (const limit of [view(50), (_, plan) => view(plan), async (_, plan) => ({ limit: view(plan), cost: 1 })]) {
      const handler = rateLimit(limit, { key })(ok);
      for (let call = 0; call < 19; call++) await ask(handler, 30);
      const { headers } = await ask(handler, 50);
      assert.match(`${headers.get("ratelimit-policy")} ${headers.get("ratelimit")}`, /q=50;.* "default";a=30;/);
      await clearLimits();
    }
    expectWarnings();
  });
}

test("equal views of different limiters count apart", async () => {
  const limiters = [new Limiter("sliding 9/day"), new Limiter("sliding 9/day")];
  const handler = rateLimit((_, index) => limiters[index].withLimits("sliding 1/day"), { key })(ok);
  const statuses = [];
  for (const index of [0, 1, 0]) statuses.push((await ask(handler, index)).status);
  assert.deepEqual(statuses, [200, 200, 429]);
});

test("views with ever new numbers do not stay in memory", async () => {
  const api = new Limiter("1/day");
  const handler = rateLimit((_, view) => view, { key })(ok);
  const views = [];
  for (let limit = 1; limit <= 3000; limit++) {
    views.push(new WeakRef(api.withLimits(`${limit}/day`)));
    await ask(handler, views.at(-1).deref());
  }
  await nextTurn();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
  assert.ok(views.filter((view) => view.deref()).length < 1500);
  assert.equal((await ask(handler, api.withLimits("9000/day"))).status, 200);
  expectWarnings();
});

test("lockoutMs applies in memory, in a store and in a plan", async () => {
  const [limit, lockoutMs] = ["sliding 1/hour", 86_400_000];
  for (const limited of [
    rateLimit(limit, { key, lockoutMs }),
    rateLimit(limit, { key, lockoutMs, name: "login", store: "memory://" }),
    rateLimit(() => limit, { key, lockoutMs }),
    rateLimit((_, isFirst) => (isFirst ? limit : { limit, lockoutMs }), { key }),
  ]) {
    await ask(limited(ok), true);
    await ask(limited(ok));
    assert.ok((await ask(limited(ok))).headers.get("retry-after") > 80_000);
  }
  expectWarnings();
});

test("a lockoutMs that cannot apply is an error at start, or a warning", async () => {
  for (const limit of ["1/day", () => "1/day"]) {
    assert.throws(() => rateLimit(limit, { key, lockoutMs: 0 }), /lockoutMs/);
    assert.throws(() => rateLimit(limit, { key, lockoutMs: 1000, name: "own", store: () => 1 }), /lockout/);
  }
  const limit = new Limiter("1/day");
  rateLimit(limit, { key, lockoutMs: 1000 });
  await ask(rateLimit(() => ({ limit, lockoutMs: 1000 }), { key })(ok));
  expectWarnings(/^ignored_option: lockoutMs/, /^ignored_option: lockoutMs/);
});

test("an outer bucket gets its whole permit back, although it has refilled meanwhile", async () => {
  const clock = new ManualClock(0);
  const outer = new Limiter("bucket 10 + 1/s", { clock });
  outer.check("ada", 5);
  function slowKey() {
    clock.advance(2000);
    return "ada";
  }
  const handler = rateLimit(outer, { key })(rateLimit("0/day", { key: slowKey })(ok));
  assert.equal((await ask(handler)).status, 429);
  assert.equal(outer.remaining("ada"), 7);
});
