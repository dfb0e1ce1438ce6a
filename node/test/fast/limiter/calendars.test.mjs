// Calendar and stepped policies, and usage, in both builds. quotas.test.mjs replays the vectors of their decisions.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import express from "express";
import { rateLimit } from "ratelimit-rs/express";
import { rateLimit as onFetch } from "ratelimit-rs/fetch";
import { builds, stringCases } from "../../support/builds.mjs";
import { served } from "../../support/servers.mjs";
import { deadlineMs } from "../../support/time.mjs";

const DAY_MS = 86_400_000;

for (const [name, { Limiter, ManualClock, fixedWindow, redisThrough, shared, slidingWindow }] of builds) {
  test(`${name}: policy strings give the windows of the vectors, and policies survive JSON`, () => {
    assert.ok(stringCases.length > 50);
    for (const { text, expect: { error, advice = "", canonical, windows } } of stringCases) {
      if (error !== undefined) {
        const { code: number, name: code, field, offset } = error;
        assert.throws(() => new Limiter(text), { number, code, field, offset }, text);
        assert.throws(() => new Limiter(text), ({ message }) => message.includes(advice), text);
        continue;
      }
      const { policies } = new Limiter(text);
      assert.deepEqual(policies.map((each) => each.windowMs ?? each.refillPeriodMs), windows.map((each) => each.window_ms), text);
      assert.equal(String(new Limiter(JSON.parse(JSON.stringify(policies)))), canonical);
    }
  });

  test(`${name}: a policy names its period or step, and keeps it under another limit`, () => {
    const limiter = new Limiter("1/month from day 15 in UTC+9; sliding 2/day by hour; 3/day in UTC");
    const [month, stepped, day] = limiter.policies;
    assert.deepEqual(limiter.policies, [
      { algorithm: "fixed_window", limit: 1, windowMs: 31 * DAY_MS, period: "month from day 15 in UTC+09:00" },
      { algorithm: "sliding_window", limit: 2, windowMs: DAY_MS, step: "hour" },
      { algorithm: "fixed_window", limit: 3, windowMs: DAY_MS },
    ]);
    const view = limiter.withLimits([fixedWindow({ ...month, limit: 7 }), slidingWindow({ ...stepped, limit: 8 }), day]);
    assert.equal(String(view), "fixed 7/month from day 15 in UTC+09:00; sliding 8/day by hour; fixed 3/day");
  });

  test(`${name}: a policy object with a window code, or a wrong period or step, is an error`, () => {
    const [fixed, sliding] = ["fixed_window", "sliding_window"].map((algorithm) => ({ algorithm, limit: 5, windowMs: DAY_MS }));
    for (const [policy, message] of [
      [{ ...fixed, windowMs: 2 ** 48 + 3 * 2 ** 24 + 48 }, /^windowMs is 281475027042352, must be from 1 to/],
      [{ ...sliding, windowMs: 2 ** 49 + 2 ** 41 + DAY_MS }, /^windowMs is \d+, must be from 1 to/],
      [{ ...fixed, period: "month" }, /^windowMs is 86400000, must be 2678400000 for the period "month"/],
      [{ ...fixed, period: "quarter" }, /^period is "quarter", must be a period such as "month"/],
      [{ ...fixed, period: "day; 5/s" }, /^period is "day; 5\/s", must/],
      [{ ...sliding, step: "day" }, /^step is "day", must .* two or more whole steps/],
      [{ ...sliding, step: "hour", windowMs: 400 * DAY_MS }, /^windowMs is 34560000000, must be from 1 to/],
      [{ ...sliding, period: "day" }, /^only a fixed window can have a period/],
      [{ ...fixed, step: "hour" }, /only a sliding window a step/],
    ]) assert.throws(() => new Limiter(policy), { message });
  });

  test(`${name}: a period or step that is not a string is absent, as in a database row`, () => {
    const row = { algorithm: "fixed_window", limit: 5, windowMs: 31 * DAY_MS, period: 60, step: null };
    const rows = [row, { ...row, period: "month" }, { ...row, algorithm: "sliding_window", step: "day" }];
    assert.equal(String(new Limiter(rows)), "fixed 5/31d; fixed 5/month; sliding 5/31d by day");
  });

  test(`${name}: usage follows the limiter's clock, and a shared limiter has it too`, async () => {
    const clock = new ManualClock(0);
    const limiter = new Limiter("10/month", { clock });
    assert.equal(limiter.usage("acme")[0].used, 0);
    limiter.check("acme", 4);
    clock.set(31 * DAY_MS - 5);
    assert.deepEqual(limiter.usage("acme"), [{ policy: 0, limit: 10, used: 4, remaining: 6, resetAfterMs: 5, blocked: false }]);
    const api = shared("sliding 10/day by hour", { name: "usage", store: "memory://" });
    await api.check(["acme", 1], 7);
    const [{ limit, used, remaining }] = await api.withLimits("sliding 5/day by hour").usage(["acme", 1]);
    assert.deepEqual([limit, used, remaining], [5, 7, 0]);
  });

  test(`${name}: usage rejects if the store has failed`, async () => {
    const store = redisThrough(() => Promise.reject(new Error("down")));
    const api = shared("10/month", { name: "usage", store, onStoreError: "local" });
    await assert.rejects(api.usage("acme"), { code: "not_ready", message: /down/ });
  });

  test(`${name}: a function store counts a calendar window, and has no usage`, async () => {
    const windows = [];
    const api = shared("5/month", { name: "calendar", store: (_, window) => windows.push(window) });
    assert.equal((await api.checkAt("ada", Date.UTC(2028, 1, 10))).resetAfterMs, 20 * DAY_MS);
    assert.deepEqual(windows, [Date.UTC(2028, 1, 1) / 3_600_000]);
    await assert.rejects(api.usage("ada"), { code: "unsupported" });
  });
}

test("the headers of older drafts have no window for a month, and a handler sees no code", async (context) => {
  const { ManualClock } = builds[0][1];
  const handler = (_request, response, _next, { windowMs }) => response.json(windowMs);
  const app = express();
  for (const unit of ["month", "week"]) {
    const limit = rateLimit(`1/${unit}`, { standardHeaders: "draft-7", clock: new ManualClock(0), handler });
    app.get(`/${unit}`, limit, (_, response) => response.end());
  }
  const { port } = await served(context, createServer(app));
  for (const [unit, policy, days] of [["month", "1", 31], ["week", "1;w=604800", 7]]) {
    const get = () => fetch(`http://127.0.0.1:${port}/${unit}`);
    assert.equal((await get()).headers.get("ratelimit-policy"), policy);
    assert.equal(await (await get()).json(), days * DAY_MS);
  }
});

test("over a function store, plans with opposite offsets have separate counters, under Python's names", async () => {
  const keys = [];
  const store = (key) => (keys.push(key), 1);
  const handler = onFetch((_, plan) => plan, { key: () => "ada", name: "api", store, deadlineMs })(() => new Response());
  for (const plan of ["3/month in UTC+9", "3/month in UTC-9"]) await handler(new Request("http://site/"), plan);
  for (const name of ["api-fixed-3-month-in-UTC-plus-09-00", "api-fixed-3-month-in-UTC-09-00"]) {
    await builds[0][1].shared("3/month", { name, store }).check("ada");
  }
  assert.deepEqual(keys.slice(0, 2), keys.slice(2));
  assert.notEqual(keys[0], keys[1]);
});
