// Limits in Durable Objects, in workerd. examples.test.mjs restarts one.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import * as native from "ratelimit-rs";
import { until } from "../support/programs.mjs";
import { LIMITS, answersOf } from "../support/store-calls.mjs";
import { startWorker } from "./workerd.mjs";
import { deadlineMs } from "../support/time.mjs";

const PROGRAM = `
  import * as api from "ratelimit-rs";
  import { RateLimitStore } from "ratelimit-rs/cloudflare";
  import { rateLimit } from "ratelimit-rs/fetch";
  import { answersOf } from "../support/store-calls.mjs";

  export { RateLimitStore };
  export class WithoutSql extends RateLimitStore {}
  export class Other { fetch() { return new Response("hello"); } }
  export class Silent { async fetch() { await scheduler.wait(60_000); } }

  /** Fails for one key, and so for one of the 16 objects. */
  export class Unlucky extends RateLimitStore {
    async fetch(request) {
      if ((await request.clone().text()).includes("unlucky")) throw new Error("the object was reset");
      return super.fetch(request);
    }
  }

  /** Throws the error that its key names. */
  export class Exhausted {
    async fetch(request) { throw new Error((await request.json()).key); }
  }

  /** Shows its storage, and lets its alarm ring early. */
  export class Watched extends RateLimitStore {
    constructor(state) { super(state); this.storage = state.storage; }
    async fetch(request) {
      if (request.method === "POST") return super.fetch(request);
      const { searchParams } = new URL(request.url);
      const alarm = await this.storage.getAlarm();
      if (searchParams.has("ring") && alarm !== null) await this.storage.setAlarm(Date.now());
      return Response.json({ alarm, rows: this.storage.sql.exec(searchParams.get("sql")).toArray() });
    }
  }

  const warnings = [];
  api.onWarning(({ message }) => warnings.push(message));
  const overloaded = { idFromName() {}, get() { throw Object.assign(new Error("overloaded"), { overloaded: true }); } };

  export default {
    async fetch(request, env) {
      const { pathname, search } = new URL(request.url);
      if (pathname === "/unbound") return rateLimit("1/day", { name: "a", store: env.TYPO })(() => Response.json(0))(request);
      if (pathname === "/warnings") return Response.json(warnings.splice(0));
      if (pathname === "/object") return env.Watched.getByName(await request.text()).fetch("http://object/" + search);
      const [{ limit, store = "RateLimitStore", ...others }, ...args] = await request.json();
      const options = { name: "api", store: { ...env, overloaded }[store], deadlineMs: ${deadlineMs}, ...others };
      if (pathname === "/all") return Response.json(await answersOf(api, limit, options));
      return Response.json(await api.shared(limit, options)[pathname.slice(1)](...args));
    },
  };
`;

const classes = ["RateLimitStore", "WithoutSql", "Other", "Silent", "Unlucky", "Exhausted", "Watched"];
const bindings = classes.map((className) => [className, { className, useSQLite: className !== "WithoutSql" }]);
const worker = await startWorker({ after }, PROGRAM, { durableObjects: Object.fromEntries(bindings) });

/** Calls a method in a request of its own. */
const call = (limiter, method, ...args) => worker.json(`/${method}`, { method: "POST", body: JSON.stringify([limiter, ...args]) });
const inObject = (name, query) => worker.json(`/object?${new URLSearchParams(query)}`, { method: "POST", body: name });

/** The time of an alarm is rounded up, to hold the size of the table. */
const isFor = (alarm, endsAtMs) => alarm >= endsAtMs && alarm < endsAtMs + 64;

test("every operation is answered as in memory", async () => {
  for (const limit of LIMITS) {
    assert.deepEqual(await call({ limit }, "all"), await answersOf(native, limit, { name: "api", store: "memory://" }));
  }
  assert.deepEqual(await worker.json("/warnings"), []);
});

test("requests at the same time get each permit once", async () => {
  const decisions = await Promise.all(Array.from({ length: 30 }, () => call({ limit: "sliding 20/day" }, "check", "ada")));
  const left = decisions.filter(({ allowed }) => allowed).map(({ remaining }) => remaining);
  assert.deepEqual(left.toSorted((a, b) => a - b), [...Array(20).keys()]);
});

test("a failed object turns the limit off only for its own keys", async () => {
  const limiter = { limit: "sliding 2/day", store: "Unlucky", onStoreError: "allow" };
  for (let failures = 0; failures < 6; failures++) assert.equal((await call(limiter, "check", "unlucky")).decidedBy, "nobody");
  for (const key of ["ada", "bob", "cy"]) assert.equal((await call(limiter, "check", key)).remaining, 1);
  await worker.json("/warnings");
});

test("a key is deleted after its end, and the database with the last key", async () => {
  const limiter = { limit: "sliding 1/10ms", store: "Watched" };
  const object = "11 api:sliding 1/10ms"; // It has both keys.
  const [keys, tables] = ["SELECT key FROM records", "SELECT name FROM sqlite_master WHERE name = 'records'"];
  const blocked = await call(limiter, "block", "ada", { ms: 3_600_000 });
  await call(limiter, "check", "dan");
  await sleep(20);
  const before = await inObject(object, { sql: keys, ring: true });
  assert.equal(before.rows.length, 2);
  assert.ok(before.alarm <= Date.now() + 61_000, "the long block does not delay the sweep");
  await until(() => inObject(object, { sql: keys }), ({ rows, alarm }) => rows.length === 1 && isFor(alarm, blocked.atMs));
  await call(limiter, "reset", "ada");
  await inObject(object, { sql: keys, ring: true });
  await until(() => inObject(object, { sql: tables }), ({ rows, alarm }) => rows.length === 0 && alarm === null);
});

test("a key that takes centuries to refill is counted, and outlasts its sweeps", async () => {
  const limiter = { limit: "bucket 1000000 + 1/day", store: "Watched" };
  const object = "11 api:bucket 1000000 + 1/day";
  const query = { sql: "SELECT key FROM records" };
  const first = await call(limiter, "check", "ada", 900_000);
  assert.equal(first.remaining, 100_000);
  await inObject(object, { ...query, ring: true });
  const { rows } = await until(() => inObject(object, query), ({ alarm }) => alarm > Date.now() + 86_400_000);
  assert.equal(rows.length, 1);
  assert.equal((await call(limiter, "check", "ada", 900_000)).kind, "denied");
});

test("after a sweep the next is due when the last key ends, and no peek, refund or reset brings it forward", async () => {
  const limiter = { limit: "sliding 5/day", store: "Watched" };
  const object = "11 api:sliding 5/day"; // It has both keys.
  const query = { sql: "SELECT min(ends_at_ms) AS firstMs, max(ends_at_ms) AS lastMs FROM records" };
  const first = await call(limiter, "check", "ada");
  await sleep(64);
  await call(limiter, "check", "dan");
  const { alarm, rows: [{ firstMs, lastMs }] } = await inObject(object, { ...query, ring: true });
  assert.ok(isFor(alarm, firstMs) && alarm < lastMs);
  await until(() => inObject(object, query), ({ alarm }) => isFor(alarm, lastMs));
  for (const [method, ...rest] of [["refund", first], ["reset"], ["peek"]]) {
    await call(limiter, method, "ada", ...rest);
    assert.ok(isFor((await inObject(object, query)).alarm, lastMs), method);
  }
});

test("a peek at an empty object sets the alarm that deletes its database", async () => {
  await call({ limit: "sliding 6/day", store: "Watched" }, "peek", "ada");
  assert.notEqual((await inObject("11 api:sliding 6/day", { sql: "SELECT 1" })).alarm, null);
});

test("counts that version 1 has stored are found", async () => {
  const limit = "fixed 10/minute; sliding 20/hour; bucket 30 + 1/second";
  for (const [key, object, row] of [["ada", 11, "{ada}"], [["ü", "b"], 5, String.raw`parts{2:\xc3\xbc1:b}`]]) {
    // 3 permits, taken at 1000 ms.
    const sql = `CREATE TABLE records (key TEXT PRIMARY KEY, record BLOB NOT NULL, ends_at_ms INTEGER NOT NULL) WITHOUT ROWID;
      INSERT INTO records VALUES ('${row}', x'01e8070301e80703f8d201', 3601000)`;
    await inObject(`${object} api:${limit}`, { sql });
    assert.equal((await call({ limit, store: "Watched" }, "checkAt", key, 2000)).remaining, 6);
  }
});

for (const [store, cause, more] of [["WithoutSql", /SQL/], ["Other", /not one of ratelimit/], ["Silent", /100 ms/, { deadlineMs: 100 }]]) {
  test(`with the class ${store} onStoreError decides, and a warning says why`, async () => {
    const ask = (onStoreError) => call({ limit: "sliding 1/day", name: onStoreError, store, onStoreError, ...more }, "check", "ada");
    const decisions = await Promise.all(["allow", "deny", "local", "local"].map(ask));
    const [allow, deny, ...local] = decisions.map(({ allowed }) => allowed);
    assert.deepEqual([allow, deny, local.toSorted()], [true, false, [false, true]]);
    assert.ok(decisions.every(({ degraded }) => degraded));
    const warnings = (await worker.json("/warnings")).join("\n");
    for (const part of [/Durable Objects/, cause]) assert.match(warnings, part);
  });
}

test("a middleware warns if its binding is missing", async () => {
  await worker.json("/unbound");
  assert.match((await worker.json("/warnings")).join("\n"), /store is undefined.*Bind the class/);
});

test("an overloaded object does not turn the limit off", async () => {
  const limiter = { limit: "sliding 1/day", store: "overloaded", onStoreError: "allow" };
  const ask = async () => (await call(limiter, "check", "ada")).allowed;
  assert.deepEqual([await ask(), await ask()], [true, false]);
});

for (const error of [
  "Exceeded allowed rows written in Durable Objects free tier.",
  "Exceeded the account's spending cap for Durable Objects.",
  "Please back off and try again later.",
  "Too many subrequests.",
  "Too many API requests by single Worker invocation.",
  "database or disk is full: SQLITE_FULL",
  "string or blob too big: SQLITE_TOOBIG",
]) {
  test(`the error "${error}" does not turn the limit off`, async () => {
    const limiter = { limit: "sliding 1/day", store: "Exhausted", onStoreError: "allow" };
    assert.equal((await call(limiter, "consume", error, { timeoutMs: deadlineMs })).decidedBy, "local");
    assert.equal((await call(limiter, "check", error)).allowed, false);
  });
}
