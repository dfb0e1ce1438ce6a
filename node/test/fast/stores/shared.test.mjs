// Limiters whose store is a function, in both builds.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { rateLimit } from "ratelimit-rs/fetch";
import { builds } from "../../support/builds.mjs";
import { until } from "../../support/programs.mjs";
import { CLOCK_TICK_MS, stopwatch } from "../../support/time.mjs";

const blockThread = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

/** A store that any number of limiters can use. */
function memory() {
  const counts = new Map();
  const store = async (key, window, expiresAtMs) => {
    store.calls.push([key, window, expiresAtMs]);
    const count = (counts.get(`${key} ${window}`) ?? 0) + 1;
    counts.set(`${key} ${window}`, count);
    return count;
  };
  return Object.assign(store, { calls: [] });
}

for (const [name, { Limiter, onWarning, shared }] of builds) {
  const options = (store, more) => ({ name: "login", store, refusalMemoryMs: 0, ...more });

  test(`${name}: two processes with one store share a limit`, async () => {
    const store = memory();
    const limiters = [shared("3/366d", options(store)), shared("3/366d", options(store))];
    const asked = Array.from({ length: 10 }, (_, call) => limiters[call % 2].check("ada"));
    const allowed = (await Promise.all(asked)).filter(({ allowed }) => allowed);
    assert.deepEqual(allowed.map(({ remaining }) => remaining).sort(), [0, 1, 2]);
    assert.deepEqual(limiters.map((limiter) => limiter.stats().denied + limiter.stats().allowed), [5, 5]);
    assert.equal(String(limiters[0]), "fixed 3/366d");
  });

  test(`${name}: the decisions are those of a limiter in memory`, async () => {
    const [limiter, local] = [shared("2/minute", options(memory())), new Limiter("2/minute")];
    for (const nowMs of [60_000, 60_001, 75_000, 119_999, 120_000, 185_000]) {
      for (const key of ["ada", ["ada", 7], 42, new Uint8Array([255, 0]), "x".repeat(99)]) {
        assert.deepEqual(await limiter.checkAt(key, nowMs), local.checkAt(key, nowMs), `${key} at ${nowMs}`);
      }
    }
  });

  test(`${name}: the store gets a short key, the window and when the count ends`, async () => {
    const store = memory();
    const limiter = shared("2/minute", options(store, { name: "a:b c" }));
    await limiter.checkAt("ada", 65_000);
    await limiter.checkAt(["ada", "7"], 65_000);
    await limiter.checkAt("ö", 65_000);
    const [first, second, third] = store.calls;
    assert.deepEqual(first, ["a%3ab%20c:ada", 1, 420_000]);
    assert.equal(second[0], "a%3ab%20c::3:ada1:7");
    assert.match(third[0], /^a%3ab%20c:#[0-9a-f]{64}$/);
  });

  test(`${name}: a function can answer at once, and with a bigint`, async () => {
    let count = 0n;
    const limiter = shared("1/366d", options(() => (count += 1n)));
    assert.deepEqual([(await limiter.check("ada")).allowed, (await limiter.check("ada")).allowed], [true, false]);
  });

  test(`${name}: a denied key asks the store once a second`, async () => {
    const store = memory();
    const limiter = shared("3/366d", { name: "login", store });
    const decisions = [];
    const seconds = stopwatch();
    for (let call = 0; call < 100; call++) decisions.push(await limiter.check("ada"));
    assert.equal(decisions.filter(({ allowed }) => allowed).length, 3);
    const calls = store.calls.length;
    assert.ok(calls >= 4 && calls <= 4 + seconds(), `${calls} calls`);
    const last = decisions.at(-1);
    assert.ok(last.atMs + last.retryAfterMs - decisions[3].atMs - decisions[3].retryAfterMs <= 1, "it ends at the same time");
    await sleep(1000 + CLOCK_TICK_MS);
    await limiter.check("ada");
    assert.equal(store.calls.length, calls + 1);
  });

  test(`${name}: after the deadline, and if the store fails, onStoreError decides`, async () => {
    const warnings = [];
    onWarning(({ code, message }) => warnings.push([code, message]));
    let calls = 0;
    const failing = async () => {
      calls += 1;
      throw new Error("connection refused");
    };
    const answers = {};
    const seconds = stopwatch();
    for (const onStoreError of ["allow", "deny", "local"]) {
      const limiter = shared("3/366d", options(() => failing(), { onStoreError }));
      answers[onStoreError] = 0;
      for (let call = 0; call < 50; call++) {
        const { allowed, degraded } = await limiter.check("ada");
        assert.equal(degraded, true);
        answers[onStoreError] += Number(allowed);
      }
    }
    assert.deepEqual(answers, { allow: 50, deny: 0, local: 3 });
    assert.ok(calls >= 15 && calls <= 15 + seconds(), `${calls} calls: after five failures a limiter only probes`);
    assert.ok(warnings.length <= 3 + seconds(), warnings.join("\n"));
    const effectOf = (warning) => warning?.[1].split(":")[0];
    const firsts = warnings.filter((warning, index) => effectOf(warning) !== effectOf(warnings[index - 1]));
    assert.deepEqual(firsts, ["calls are allowed", "calls are denied", "this process counts alone"].map(
      (effect) => ["store", `the store of the limit "login" (a function) cannot be used, so ${effect}: connection refused`],
    ));

    const slow = shared("3/366d", options(() => new Promise(() => {}), { onStoreError: "deny", deadlineMs: 20 }));
    const { kind, retryAfterMs, limit, degraded } = await slow.check("ada");
    assert.deepEqual([kind, retryAfterMs, limit, degraded], ["denied", 1000, 3, true]);
    assert.match(warnings.at(-1)[1], /: no answer after 20 ms/);
    const wrong = shared("3/366d", options(async () => "5"));
    assert.equal((await wrong.check("ada")).degraded, true);
    assert.match(warnings.at(-1)[1], /: store returned "5", must return the new count$/);
  });

  test(`${name}: while a store answers other calls, this process counts and keeps the store's refusals`, async () => {
    onWarning(() => {});
    let isBusy = false;
    const store = async (key) => (isBusy && !key.endsWith("other") ? new Promise(() => {}) : 9);
    // The two share their circuit breaker and deny cache.
    const patient = shared("2/366d", options(store));
    const limiter = shared("2/366d", options(store, { deadlineMs: 250 }));
    await patient.check("eve");
    isBusy = true;
    const hanging = ["eve", "ada", "ada", "ada"].map((key) => limiter.check(key));
    // The reply comes after these calls have started, but before any timer can fire.
    blockThread(CLOCK_TICK_MS);
    const all = await Promise.all([patient.check("other"), ...hanging]);
    const [other, eve, ...ada] = all.map(({ kind, decidedBy }) => `${kind} ${decidedBy}`);
    assert.deepEqual([other, eve], ["denied undefined", "denied store"]);
    assert.deepEqual(ada.toSorted(), ["allowed local", "allowed local", "denied local"]);
    assert.deepEqual([limiter.stats().busy, limiter.stats().failed], [4, 0]);
  });

  test(`${name}: a silent store is skipped until a late answer comes`, async () => {
    const [warnings, open] = [[], []];
    onWarning(({ message }) => warnings.push(message));
    const store = () => new Promise((resolve) => open.push(resolve));
    const limiter = shared("2/366d", options(store, { deadlineMs: 5 }));
    const seconds = stopwatch();
    // While this process has no time, the store counts as busy.
    while (limiter.stats().failed === 0) await limiter.check("ada");
    const sent = open.length;
    for (let call = 0; call < 2; call++) {
      const { decidedBy } = await limiter.check("ada");
      assert.ok(decidedBy === "nobody" || seconds() > 0, "it fails open until a probe is due");
    }
    assert.ok(limiter.stats().failed === 3 || seconds() > 0);
    assert.ok(open.length <= sent + seconds(), "only a probe is sent, once a second");

    for (const reply of open.splice(0)) reply(1);
    await sleep(0);
    const next = [limiter.check("ada"), shared("2/366d", options(store)).check("ada")];
    assert.equal(open.length, 2, "the circuit breaker is closed");
    for (const reply of open) reply(2);
    const [, patient] = await Promise.all(next);
    assert.equal(patient.degraded, undefined);
    assert.match(warnings.at(-1), /works again$/);
  });

  test(`${name}: a call can wait for the next window, and a view judges the same counts`, async () => {
    const counts = [2, 1, 7];
    const limiter = shared("1/20ms", options(() => counts.shift()));
    assert.equal((await limiter.consume("ada", { timeoutMs: Infinity })).allowed, true);
    assert.equal((await limiter.withLimits("9/20ms").check("ada")).remaining, 2);
  });

  test(`${name}: ready waits for the store, or names the cause`, async () => {
    let failures = 3;
    const limiter = shared("2/366d", options(() => (failures-- > 0 ? Promise.reject(new Error("no table")) : 1)));
    await assert.rejects(limiter.ready(0), { code: "not_ready", message: /no table$/ });
    await limiter.ready(Infinity);
    assert.equal(failures, -1);
  });

  test(`${name}: an answer that came while the thread was busy still counts`, async () => {
    function startCheck() {
      const limiter = shared("3/366d", options(() => sleep(5, 1), { deadlineMs: 10 }));
      const decision = limiter.check("ada");
      return { decision, isInFlight: limiter.stats().allowed === 0 };
    }
    // A stall can use up the deadline before the call is even sent.
    const { decision } = await until(startCheck, ({ isInFlight }) => isInFlight);
    blockThread(50);
    assert.equal((await decision).degraded, undefined);
  });

  test(`${name}: what a store cannot do is an error`, async () => {
    const store = memory();
    const make = (limit, more) => () => shared(limit, options(store, more));
    const counts = 'a store that only counts needs one fixed window, such as "100/minute"; ' +
      "replace the increment function with a built-in store";
    for (const [made, code, message] of [
      [make("sliding 3/minute"), "unsupported", counts],
      [make("3/minute; 9/hour"), "unsupported", counts],
      [make("3/minute", { name: "" }), "malformed", "name is empty; each shared limit needs a name of its own"],
      [make("3/minute", { name: undefined }), "wrong_type", 'name is undefined, must be a string. Write name: "api"'],
      [make("3/minute", { store: 5 }), "wrong_type", /^store is 5, must be an address/],
      [make("3/minute", { onStoreError: "no" }), "malformed", 'onStoreError is "no", must be allow, deny or local'],
      [make("3/minute", { deadlineMs: -1 }), "out_of_range", /^deadlineMs is -1, must/],
      [make("3/minute", { refusalMemoryMs: "1s" }), "not_an_integer", /^refusalMemoryMs is "1s", must/],
      [make("3/minute", { maxIdentities: 0 }), "out_of_range", "maxIdentities is 0, must be from 1 to 4294967295"],
      [make("3/minute", { path: "/x" }), "wrong_type", /^unknown option path/],
      [make("3/0s"), "out_of_range", /^the window is 0 ms, must be from 1 ms/],
    ]) assert.throws(made, { code, message });

    const limiter = make("3/minute")();
    await assert.rejects(limiter.check(0.5), { code: "wrong_type", field: "key" });
    await assert.rejects(limiter.check("ada", 0), { message: "cost is 0, must be from 1 to 4294967295" });
    const single = "this store counts single calls only, so cost must be 1; replace the increment function with a built-in store";
    await assert.rejects(limiter.check("ada", 2), { code: "unsupported", message: single });
    const taken = new Limiter("1/s").check("ada");
    for (const method of ["peek", "remaining", "refund", "reset", "clear"]) {
      await assert.rejects(limiter[method]("ada", method === "refund" ? taken : 1), { code: "unsupported", message: /^this store can only count calls/ });
    }
    assert.equal(store.calls.length, 0, "the store is not asked for any of these");
    assert.equal("allow" in limiter, false, "a promise is always true");
  });
}

test("a middleware takes a shared limiter, and shows its name", async () => {
  const [[, { shared }]] = builds;
  const limiter = shared("1/366d", { name: "login", store: memory() });
  const handler = rateLimit(limiter, { key: () => "ada" })(() => new Response("hello"));
  const [first, second] = [await handler(new Request("http://a/")), await handler(new Request("http://a/"))];
  assert.deepEqual([first.status, second.status], [200, 429]);
  assert.match(first.headers.get("ratelimit"), /^"login";a=0;/);
});
