// Requests of Nest that end before the limit which replaces the module's. Python runs the same table.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { All, Controller, Get, HttpException, Module, UseGuards } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { FastifyAdapter } from "@nestjs/platform-fastify";
import { Limiter, ManualClock, shared } from "ratelimit-rs";
import { RateLimit, RateLimitModule, rateLimit, SkipRateLimit } from "ratelimit-rs/nest";
import { served } from "../../support/servers.mjs";
import { deadlineMs } from "../../support/time.mjs";
import { expectWarnings } from "../../support/web-warnings.mjs";

const table = JSON.parse(readFileSync(new URL("../../../../tests/web/early_ends.json", import.meta.url), "utf8"));
const PREFLIGHT = { origin: "http://shop.test", "access-control-request-method": "GET" };

/** Starts an application with this default limit, and returns a function that runs steps of the table. */
async function start(
  context,
  limiter,
  { clock, adapter = [], route = Get, decorators = [], guards = [], options } = {},
) {
  let authentications = 0;
  function canActivate(execution) {
    authentications += 1;
    const { step, status } = execution.switchToHttp().getRequest().query;
    if (step === "throw") throw new Error("the database is down");
    if (step === "end") throw new HttpException("ended", Number(status));
    return true;
  }
  class Routes {
    orders() {}
  }
  const own = RateLimit("sliding 99/hour", { afterGuards: true });
  const all = [route("orders"), ...decorators, UseGuards(...guards, { canActivate }), own];
  Reflect.decorate(all, Routes.prototype, "orders", { value: Routes.prototype.orders });
  Controller()(Routes);
  const metadata = { imports: [RateLimitModule.forRoot(limiter, options)], controllers: [Routes] };
  const nest = await NestFactory.create(Reflect.decorate([Module(metadata)], class {}), ...adapter, { logger: false });
  await nest.init();
  await nest.getHttpAdapter().getInstance().ready?.();
  const app = await served(context, nest.getHttpServer());

  async function run(step, number) {
    if (step === "wait") return clock.advance(Number(number));
    if (step === "clear") return limiter.clear();
    if (step === "reset") return limiter.reset(["unreached", "GET /orders", "127.0.0.1"]);
    if (step === "burst") {
      return Promise.all(Array.from({ length: Number(number) }, () => app.ask("/orders?step=end&status=401")));
    }
    const before = authentications;
    if (step === "preflight") {
      const answer = await app.ask("/orders?step=end&status=401", {
        method: "OPTIONS",
        headers: Object.entries(PREFLIGHT),
      });
      assert.deepEqual([answer.status, authentications - before], [Number(number), number === "200" ? 0 : 1]);
      return;
    }
    const { status } = await app.ask(`/orders?step=${step}&status=${number}`);
    assert.equal(status, { end: Number(number), throw: 500, served: 200, denied: 429, limited: 429 }[step], step);
    assert.equal(authentications - before, step === "denied" ? 0 : 1, step);
  }
  return async (...steps) => {
    for (const step of steps) await run(...step.split(" "));
  };
}

function custom(clock) {
  const limiter = new Limiter(table.default, { clock });
  const methods = ["check", "refund", "reset", "clear"].map((name) => [name, limiter[name].bind(limiter)]);
  return { policies: limiter.policies, ...Object.fromEntries(methods) };
}

for (const [title, adapterOf, limiterOf] of [
  ["on Express", () => [], (clock) => new Limiter(table.default, { clock })],
  [
    "on Fastify with a store",
    () => [new FastifyAdapter()],
    (clock, name) => shared(table.default, { name, store: "memory://", clock }),
  ],
  ["with a custom limiter", () => [], custom],
]) {
  for (const { name, steps } of table.rows) {
    test(`Nest ${title}: ${name}`, async (context) => {
      const clock = new ManualClock(0);
      const run = await start(context, limiterOf(clock, name), { clock, adapter: adapterOf() });
      await run(...steps);
      expectWarnings();
    });
  }
}

test("preflights count apart, and start no lockout", async (context) => {
  const clock = new ManualClock(0);
  const limiter = new Limiter("sliding 2/hour", { clock, lockoutMs: 86_400_000 });
  const run = await start(context, limiter, { clock, route: All });
  // As another process would, so that this one counts a rejection against a key that is used up.
  limiter.check(["unreached", "GET /orders", "preflight", "127.0.0.1"], 2);
  await run("preflight 401", "preflight 200", "served", "wait 7200000");
  await run("preflight 401", "preflight 401", "preflight 200");
  expectWarnings();
});

test("only a key that is used up costs a valid request a call to the limiter", async (context) => {
  const limiter = custom();
  const { mock } = context.mock.method(limiter, "check");
  const run = await start(context, limiter);
  await run("served", "end 401", "served");
  assert.equal(mock.callCount(), 1);
  await run("end 401", "clear", "served");
  mock.resetCalls();
  await run("served");
  assert.equal(mock.callCount(), 0);
});

test("with an increment function, a denial ends when the count is removed", async (context) => {
  let count = 0;
  const run = await start(
    context,
    shared("2/366d", { name: "counted", store: () => ++count, deadlineMs, refusalMemoryMs: 0 }),
  );
  await run("end 401", "end 401", "denied");
  count = 0;
  await run("served", "served", "served");
  expectWarnings(/^not_inherited: .*has no store/);
});

test("SkipRateLimit beside the route's limit turns the count off", async (context) => {
  const run = await start(context, table.default, { decorators: [SkipRateLimit()] });
  await run("end 401", "end 401", "end 401", "served");
});

test("a denial by a guard's limit is free", async (context) => {
  const run = await start(context, table.default, { decorators: [UseGuards(rateLimit("0/day"))] });
  await run("limited", "limited", "limited");
});

test("a burst of rejected requests leaves a bucket no debt", async (context) => {
  const clock = new ManualClock(0);
  const BURST = 6;
  const waiting = [];
  // No request is rejected until all have passed the default.
  const canActivate = () =>
    new Promise((resolve) => {
      if (waiting.push(resolve) < BURST) return;
      for (const resume of waiting) resume(true);
    });
  const guards = [{ canActivate }];
  const run = await start(context, new Limiter("bucket 2 + 1/minute", { clock }), { clock, guards });
  await run(`burst ${BURST}`, "denied", "wait 60000", "served");
});

test("a denial outlasts a failure of the store", async (context) => {
  let count = 0;
  let isDown = false;
  const store = () => (isDown ? Promise.reject(new Error("down")) : ++count);
  const run = await start(context, shared("2/366d", { name: "failing", store, deadlineMs, refusalMemoryMs: 0 }));
  await run("end 401", "end 401", "denied");
  isDown = true;
  await run("denied", "denied");
});
