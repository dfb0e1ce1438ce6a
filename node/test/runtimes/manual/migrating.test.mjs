// The examples of docs/guides/migrating-javascript.md limit as the page says, before the migration and after it.
// The programs with the other libraries are in tests/peers/before.md. Each block runs on its own.
import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { createAdaptorServer } from "@hono/node-server";
import { NestFactory } from "@nestjs/core";
import { transformSync } from "esbuild";
import Fastify from "fastify";
import { Limiter, ManualClock } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit } from "ratelimit-rs/fastify";
import { readManual } from "../../support/manual.mjs";
import { until } from "../../support/programs.mjs";
import { startRedis } from "../../support/redis.mjs";
import { startFront } from "../../support/redis-front.mjs";
import { served, statuses } from "../../support/servers.mjs";
import { addLongDeadlines } from "../../support/time.mjs";
import { expectWarnings } from "../../support/web-warnings.mjs";

const directory = join(import.meta.dirname, "../node_modules/.migrating");
mkdirSync(directory, { recursive: true });
after(() => rmSync(directory, { recursive: true, force: true }));

const guide = readManual("docs/guides/migrating-javascript.md");
const [, ...sections] = guide.sections();
const untested = new Set(sections.map(({ heading }) => heading));
const PAGES = { before: readManual("tests/peers/before.md"), after: guide };
const LANGUAGES = { before: ["javascript"], after: ["js", "ts"] };

/** Makes periods long, so that no window or deadline ends in a test. Timers cannot exceed 24 days. */
function withLongPeriods(code) {
  return addLongDeadlines(code)
    .replace(/(?<=\d\/)(minute|15m)(?=")/g, "20d")
    .replace("15 * 60 * 1000", "20 * 86_400_000")
    .replace("duration: 60", "duration: 20 * 86_400")
    .replaceAll('"1 minute"', '"366 days"');
}

let files = 0;

/** Runs a block, and returns the value that it calls `name`. */
async function run(code, name) {
  const tsconfigRaw = { compilerOptions: { experimentalDecorators: true } };
  const program = `${withLongPeriods(code)}\nexport default ${name};`;
  files += 1;
  const file = join(directory, `${files}.mjs`);
  writeFileSync(file, transformSync(program, { loader: "ts", tsconfigRaw }).code);
  return (await import(pathToFileURL(file))).default;
}

/** Adds a test for each of these examples of a section. */
function section(title, stages, check) {
  untested.delete(title);
  for (const stage of stages) {
    test(`${title}: ${stage}`, async (context) => {
      const [code] = PAGES[stage].section(title).blocks(LANGUAGES[stage]);
      await check((name, edit = (same) => same) => run(edit(code), name), context);
      expectWarnings();
    });
  }
}

const AsyncFunction = (async () => {}).constructor;

/** Evaluates an expression with these names. */
function evaluate(code, names = {}) {
  return new AsyncFunction(...Object.keys(names), `return ${code}`)(...Object.values(names));
}

const options = (code, names) => evaluate(`{ ${code} }`, names);
const queueRow = (marker) => guide.section("Coming from p-throttle or p-queue").codeInRow(marker);

const BOTH = ["before", "after"];
// For libraries that these tests do not install, or that need their vendor's service.
const ONLY_AFTER = ["after"];

async function assertLimit(app, path, count, options) {
  const found = await statuses(app, path, count + 1, options);
  assert.deepEqual(
    found.map((status) => (status < 300 ? "allowed" : status)),
    [...Array(count).fill("allowed"), 429],
  );
}

async function assertTenSearchesEach(load) {
  const maySearch = await load("maySearch");
  for (let call = 1; call <= 11; call++) assert.equal(await maySearch("ada"), call <= 10);
  assert.equal(await maySearch("bob"), true);
}

section("Coming from express-rate-limit", BOTH, async (load, context) => {
  const [express, ipKeyGenerator] = await load("[app, ipKeyGenerator]", (code) =>
    code.replace("{ rateLimit }", "{ ipKeyGenerator, rateLimit }"),
  );
  express.set("trust proxy", 1);
  const app = await served(context, createServer(express));
  await assertLimit(app, "/", 50);
  assert.equal((await app.ask("/")).body, '{"error":"slow down"}');

  const from = (address) => ({ headers: [["x-forwarded-for", address]] });
  await assertLimit(app, "/", 50, from("2001:db8:0:1::1"));
  assert.equal((await app.ask("/", from("2001:db8:0:2::1"))).status, 429, "the same /56");
  assert.equal((await app.ask("/", from("2001:db8:0:100::1"))).status, 200, "another /56");
  const { handle: limit } = express.router.stack.find(({ handle }) => "resetKey" in handle);
  await limit.resetKey(ipKeyGenerator("2001:db8:0:1::1"));
  await assertLimit(app, "/", 50, from("2001:db8:0:1::1"));
});

test("a window from a setting", async () => {
  const template = guide.section("Coming from express-rate-limit").inline("`sliding ");
  const policy = await evaluate(template, { limit: 1000, windowMs: 600_000 });
  assert.equal(policy, "sliding 1000/600000ms");
  assert.deepEqual(new Limiter(policy).policies, [{ algorithm: "sliding_window", limit: 1000, windowMs: 600_000 }]);
});

section("Coming from the Fastify plugin", BOTH, async (load, context) => {
  const fastify = await load("app");
  await fastify.ready();
  const app = await served(context, fastify.server);
  await assertLimit(app, "/login", 5, { method: "POST", json: {} });
  await assertLimit(app, "/", 100);
});

test("Fastify: a route rejects onExceeded and global", async () => {
  for (const [name, value] of Object.entries({ onExceeded() {}, global: false })) {
    const app = await Fastify().register(rateLimit, { max: 5 });
    const config = { rateLimit: { max: 1, [name]: value } };
    await assert.rejects(async () => app.get("/", { config }, async () => "").ready(), new RegExp(name));
  }
});

test("Fastify: only onDenied gives a denial its old members", async () => {
  async function oldMembers(more) {
    const app = await Fastify().register(rateLimit, { max: 0, ...more });
    const denial = await app.get("/", async () => "").inject("/");
    assert.equal(denial.statusCode, 429);
    return ["statusCode", "error", "message"].map((name) => denial.json()[name]);
  }
  assert.deepEqual(await oldMembers({}), [undefined, undefined, undefined]);
  const onDenied = guide.section("Coming from the Fastify plugin").codeInRow("the default body");
  assert.deepEqual(await oldMembers(await options(onDenied)), [429, "Too Many Requests", "slow down"]);
});

section("Coming from the Nest throttler", ONLY_AFTER, async (load, context) => {
  const nest = await NestFactory.create(await load("AppModule"), { logger: false });
  const app = await served(context, (await nest.init()).getHttpServer());
  await assertLimit(app, "/login", 3, { method: "POST", json: {} });
  await assertLimit(app, "/products", 10);
});

section("Coming from hono-rate-limiter", BOTH, async (load, context) => {
  const app = await served(context, createAdaptorServer(await load("app")));
  for (const key of ["ada", "bob"]) await assertLimit(app, "/", 50, { headers: [["x-tenant-id", key]] });
});

section("Coming from Upstash", ONLY_AFTER, async (load, context) => {
  const redis = await startRedis();
  const front = await startFront(redis.url);
  context.after(() => {
    front.close();
    redis.server.kill("SIGKILL");
  });
  process.env.UPSTASH_REDIS_REST_URL = front.options.url;
  process.env.UPSTASH_REDIS_REST_TOKEN = front.options.token;
  await assertTenSearchesEach(load);
});

section("Coming from rate-limiter-flexible", BOTH, assertTenSearchesEach);

section("Coming from bottleneck", BOTH, async (load) => {
  const gapMs = 50;
  const paced = await load("paced", (code) => code.replace("200", gapMs));
  const numbers = [1, 2, 3, 4, 5, 6, 7, 8];
  const started = [];
  let resume;
  const stall = new Promise((resolve) => {
    resume = resolve;
  });
  function job(number) {
    started.push(number);
    return stall;
  }
  const beginMs = performance.now();
  const jobs = numbers.map((number) => paced(() => job(number)));
  while (started.length < 5) await sleep(5);
  // Only lower bounds, which load cannot break. They allow for coarse clocks.
  assert.ok(performance.now() - beginMs > 3.5 * gapMs);

  // The jobs that wait for a place must not collect permits during the stall.
  await sleep(4 * gapMs);
  assert.equal(started.length, 5);
  const resumedMs = performance.now();
  resume();
  await Promise.all(jobs);
  assert.deepEqual(started, numbers);
  assert.ok(performance.now() - resumedMs > 1.5 * gapMs);
});

section("Coming from p-throttle or p-queue", ONLY_AFTER, async (load) => {
  globalThis.pageClock = new ManualClock(500);
  function withClock(code) {
    assert.ok(code.includes('ms")'));
    return code.replace('ms")', 'ms", { clock: pageClock })');
  }
  const [throttled, limiter] = await load("[throttled, limiter]", withClock);
  const started = [];
  const jobs = [1, 2, 3].map((number) => throttled(() => started.push(number)));
  await jobs[1];
  globalThis.pageClock.advance(999);
  await sleep(5);
  assert.deepEqual(started, [1, 2]);
  globalThis.pageClock.advance(1);
  await jobs[2];

  const consume = (more) => limiter.consume("other", { timeoutMs: Infinity, ...more });
  assert.equal((await consume(await options(queueRow("weight:")))).remaining, 0);
  for (const cost of [0, 1.5]) await assert.rejects(consume({ cost }), /cost/);
  const stop = new AbortController();
  const waiting = consume(await options(queueRow("`signal`"), { signal: stop.signal }));
  stop.abort();
  await assert.rejects(waiting, { name: "AbortError" });
});

test("the table for p-queue", async () => {
  const places = await evaluate(queueRow("new PQueue").replace("places = ", ""), { concurrency });
  const pending = () => evaluate(queueRow("queue.pending"), { places });
  let finish;
  const stall = new Promise((resolve) => {
    finish = resolve;
  });
  let started = 0;
  function job() {
    started += 1;
    return stall;
  }
  const add = (signal) => evaluate(queueRow("queue.add"), { places, job, signal });
  const calls = Array.from({ length: 6 }, () => add());
  const stop = new AbortController();
  const aborted = add(stop.signal);
  await until(
    () => started,
    (count) => count >= 5,
  );
  stop.abort();
  await assert.rejects(aborted, { name: "AbortError" });
  assert.deepEqual([started, await pending()], [5, 5]);
  finish();
  await Promise.all(calls);
  assert.deepEqual([started, await pending()], [6, 0]);
});

section("Coming from limiter", ONLY_AFTER, assertTenSearchesEach);

const numbersPerCall = readManual("docs/guides/migrating.md", "Numbers per call").block();

test("numbers per call", async () => {
  const hit = await run(numbersPerCall, "hit");
  for (const isAllowed of [true, true, false]) assert.equal(await hit("search", "ada", 2, 366 * 86_400), isAllowed);
  expectWarnings();
});

test("an action has a name for each of its policies", async () => {
  const recorder = "const names = []; const shared = (_, { name }) => ({ check: () => names.push(name) });";
  const [hit, names] = await run(numbersPerCall.replace(/^import .*/, recorder), "[hit, names]");
  await hit("search", "ada", 2, 60);
  await hit("search", "ada", 2, 3600);
  await hit("search", "ada", 9, 3600);
  assert.equal(new Set(names).size, 3);
});

test("a fractional minTime of bottleneck keeps its rate", async () => {
  const clock = new ManualClock(0);
  const limiter = new Limiter(await evaluate(guide.section("Coming from bottleneck").codeInRow("minTime")), { clock });
  limiter.allow("all", limiter.remaining("all"));
  let permits = 0;
  for (let ms = 0; ms < 1000; ms++) {
    clock.advance(1);
    while (limiter.allow("all")) permits += 1;
  }
  assert.equal(permits, 700);
});

test("every section has a test", () => assert.deepEqual([...untested], []));
