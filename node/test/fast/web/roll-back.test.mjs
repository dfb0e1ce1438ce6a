// `rollBack: false`, in the cases that the generated applications of tests/web lack.
import assert from "node:assert/strict";
import { test } from "node:test";
import Fastify from "fastify";
import { Limiter } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit as onExpress } from "ratelimit-rs/express";
import { rateLimit as onFastify } from "ratelimit-rs/fastify";
import { frameworks, start, statuses } from "../../support/servers.mjs";
import { expectWarnings } from "../../support/web-warnings.mjs";

const NINE = "sliding 9/day";
const key = () => "ada";
const KEPT = { key, name: "kept", rollBack: false };
const DENYING = ["0/day", { key, name: "inner" }];

for (const name of Object.keys(frameworks)) {
  test(`${name}: only the limit with rollBack: false keeps its permit, whatever denies`, async (context) => {
    const inner = {
      "/rate": DENYING,
      "/concurrency": [concurrency(0), { key }],
      "/key": [NINE, { key: () => null, onMissingKey: "deny" }],
    };
    const [kept, planned, other] = [NINE, NINE, NINE].map((policy) => new Limiter(policy));
    const jobs = concurrency(1);
    const refundIf = context.mock.fn(() => true);
    const outer = [
      [kept, { ...KEPT, refundIf }],
      [() => ({ limit: planned, rollBack: false }), { key, name: "planned" }],
      [other, { key, name: "other" }],
      [jobs, { ...KEPT, name: "jobs" }],
    ];
    const routes = Object.entries(inner).map(([path, limit]) => ({ path, limits: [...outer, limit] }));
    const app = await start(context, name, () => routes);
    let left = 9;
    for (const { path } of routes) {
      const { status, headers } = await app.ask(path);
      left -= 1;
      assert.equal(status, path === "/key" ? 403 : 429);
      assert.match(headers.ratelimit, new RegExp(`"kept";a=${left}\\b.*"other";a=9\\b.*"jobs";a=1\\b`));
      assert.deepEqual([kept.remaining("ada"), planned.remaining("ada"), other.remaining("ada")], [left, left, 9]);
    }
    assert.equal(refundIf.mock.callCount(), 0);
    expectWarnings();
  });
}

for (const name of ["Express 5", "Hono"]) {
  test(`${name}: the options and headers of the old library work with rollBack`, async (context) => {
    const old = { limit: 9, windowMs: 60_000, clock: () => 0, standardHeaders: "draft-6", skipFailedRequests: true };
    const app = await start(context, name, () => [{ path: "/", limits: [[{ ...old, ...KEPT }], DENYING] }]);
    await statuses(app, "/", 2);
    assert.equal((await app.ask("/")).headers["ratelimit-remaining"], "6");
  });
}

test("Fastify: a plugin with max takes rollBack, and its routes inherit it", async () => {
  const app = await Fastify().register(onFastify, { max: 9, clock: () => 0, rollBack: false });
  await app.register(async (scope) => {
    scope.get("/plugin", async () => "hello");
    scope.get("/route", { config: { rateLimit: { max: 5 } } }, async () => "hello");
    await scope.register(onFastify, { limit: "0/day", name: "inner", hook: "preHandler" });
  });
  assert.match((await app.inject("/plugin")).headers.ratelimit, /"default";a=8;.*"inner"/);
  assert.match((await app.inject("/route")).headers.ratelimit, /"default";a=4;.*"inner"/);
  expectWarnings();
});

test("rollBack must be a boolean", () => {
  assert.throws(() => onExpress(NINE, { rollBack: "no" }), { field: "rollBack", message: /"no".*true or false/ });
});
