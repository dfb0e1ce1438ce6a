// What a user of the swap store sees when its functions fail, lose their swaps or are wrong, in both builds.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { builds } from "../../support/concurrency-builds.mjs";
import { until } from "../../support/programs.mjs";
import { contended, table } from "../../support/swap-table.mjs";
import { deadlineMs } from "../../support/time.mjs";

const never = () => new Promise(() => {});
const down = () => Promise.reject(new Error("pool exhausted"));
const outcome = ({ allowed, degraded, decidedBy }) => [allowed, degraded && decidedBy];

for (const [build, { onWarning, shared, swapStore }] of builds) {
  /** Opens a limiter with a store of its own, and collects the warnings from then on. `patient` has the long deadline. */
  function open(functions, more) {
    const warnings = [];
    onWarning(({ message }) => warnings.push(message));
    const store = swapStore({ ...functions, load: (key) => functions.load(key) });
    const limiter = shared("sliding 2/day", { name: "api", store, ...more });
    const patient = shared("sliding 2/day", { name: "api", store, ...more, deadlineMs });
    const warned = (pattern) =>
      until(
        () => warnings.join("\n"),
        (text) => pattern.test(text),
      );
    return { limiter, patient, warned, warnings };
  }

  for (const onStoreError of ["allow", "local", "deny"]) {
    test(`${build}, ${onStoreError}: a check that loses swaps until its deadline is denied, without a lockout`, async () => {
      const { state, functions } = contended();
      const { limiter, patient } = open(functions, { onStoreError, deadlineMs: 100, lockoutMs: 3_600_000 });
      // On an overloaded machine the deadline can pass before a swap is lost. A second swap shows that one was.
      const attempt = async (before = state.losses) => ({
        denial: await limiter.check(`key ${before}`),
        swaps: state.losses - before,
      });
      const { denial } = await until(attempt, ({ swaps }) => swaps > 1);
      assert.deepEqual([denial.allowed, denial.degraded, denial.retryAfterMs], [false, true, 1000]);
      assert.ok(limiter.stats().busy > 0);
      await limiter.check("ada");
      state.isContended = false;
      assert.deepEqual(outcome(await patient.check("ada")), [true, undefined]);
    });
  }

  for (const [title, broken, warning] of [
    ["load rejects", { load: down }, /pool exhausted/],
    ["swap throws", { swap: () => JSON.parse("{") }, /JSON/],
    ["load returns a row", { load: () => ({ v: "00" }) }, /load returned an object, must return the value as a string/],
    ["load returns false", { load: () => false }, /load returned false, must return .* or null if there is none/],
    ["swap returns nothing", { swap() {} }, /swap returned undefined, must return true or false/],
    ["swap returns a count", { swap: async () => 1 }, /swap returned 1, must return true or false/],
    ["swap always returns false", { swap: () => false }, /autocommit, and no read replica/],
  ]) {
    test(`${build}: if ${title}, the local fallback decides even under allow, and deny denies`, async () => {
      const functions = { ...table().functions, ...broken };
      const { limiter, warned } = open(functions, { onStoreError: "allow" });
      const decisions = [await limiter.check("ada"), await limiter.check("ada"), await limiter.check("ada")];
      assert.deepEqual(decisions.map(outcome), [
        [true, "local"],
        [true, "local"],
        [false, "local"],
      ]);
      await warned(warning);
      assert.equal((await open(functions, { onStoreError: "deny" }).limiter.check("ada")).allowed, false);
    });
  }

  test(`${build}: errors open the circuit breaker`, async () => {
    let loads = 0;
    const { limiter } = open({ ...table().functions, load: () => down(loads++) });
    for (let index = 0; index < 50; index++) await limiter.check(`key ${index}`);
    assert.ok(loads < 50, `${loads} loads`);
  });

  test(`${build}: after a timeout without a lost swap, the local fallback decides`, async () => {
    for (const broken of [{ load: never }, { swap: never }]) {
      const { limiter } = open({ ...table().functions, ...broken }, { deadlineMs: 20 });
      const decisions = await Promise.all([1, 2, 3].map(() => limiter.check("ada")));
      assert.deepEqual(decisions.map(outcome).toSorted(), [
        [false, "local"],
        [true, "local"],
        [true, "local"],
      ]);
    }
  });

  test(`${build}: a swap whose reply is lost counts once`, async () => {
    const { calls, functions } = table();
    const { limiter } = open({ ...functions, swap: (...args) => functions.swap(...args).then(down) });
    assert.deepEqual(outcome(await limiter.check("ada")), [true, "local"]);
    assert.deepEqual([await open(functions).limiter.remaining("ada"), calls.swap], [1, 1]);
  });

  for (const value of ["", "not hexadecimal", "ff00"]) {
    test(`${build}: only reset overwrites the unreadable value ${JSON.stringify(value)}`, async () => {
      const { rows, functions } = table();
      const { limiter } = open(functions);
      await limiter.check("ada");
      const [row] = rows.values();
      row.value = value;
      assert.deepEqual(outcome(await limiter.check("ada")), [true, "local"]);
      assert.deepEqual([...rows.values()], [row]);
      await limiter.reset("ada");
      assert.deepEqual(outcome(await limiter.check("ada")), [true, undefined]);
    });
  }

  test(`${build}: a grant that arrives after its check was denied is rolled back`, async () => {
    const { calls, functions } = table();
    let proceed;
    const held = new Promise((resolve) => {
      proceed = resolve;
    });
    let isSwapping = false;
    function swap(...args) {
      isSwapping = true;
      return held.then(() => functions.swap(...args));
    }
    const { limiter } = open({ ...functions, swap }, { deadlineMs: 50, onStoreError: "deny" });
    // A check that expires before its swap is dropped.
    while (!isSwapping) {
      assert.equal((await limiter.check("ada")).allowed, false);
      await turn();
    }
    proceed();
    await until(
      () => calls.swap,
      (count) => count === 2,
    );
    assert.equal(await open(functions).limiter.remaining("ada"), 2);
    assert.equal(limiter.stats().allowed, 0);
  });

  test(`${build}: ready passes correct functions, and tests them only once`, async () => {
    const { calls, functions } = table(turn);
    const { limiter } = open(functions);
    await limiter.ready(60_000);
    const { load, swap } = calls;
    await limiter.ready(60_000);
    const ofRaces = 2 + 8 * 2;
    assert.deepEqual([load + swap, calls.load + calls.swap], [7 + 4 + ofRaces, 7 + 4 + ofRaces + 4]);
  });

  for (const [title, change, message] of [
    ["an empty string for a missing key", () => ({ load: () => "" }), /no value for a missing key/],
    ["a write that is not committed", () => ({ swap: () => true }), /must be committed/],
    ["a short column", ({ swap }) => ({ swap: (key, old, next) => swap(key, old, next.slice(0, 255)) }), /complete/],
    ["a short key column", ({ swap }) => ({ swap: (key, ...rest) => swap(key.slice(0, 64), ...rest) }), /keys of 187/],
    [
      "an unconditional write",
      ({ load, swap }) => ({ swap: async (key, _, next) => swap(key, (await load(key)) ?? null, next) }),
      /keys are unique/,
    ],
    [
      "an update without a comparison",
      ({ load, swap }) => ({ swap: async (key, old, next) => swap(key, old && (await load(key)), next) }),
      /not the old one/,
    ],
    [
      "a comparison with undefined",
      ({ swap }) => ({ swap: (key, old, next) => swap(key, old ?? undefined, next) }),
      /must create a missing key/,
    ],
    [
      "a cached read",
      ({ load }, cache = {}) => ({ load: async (key) => (cache[key] ??= await load(key)) }),
      /latest value/,
    ],
  ]) {
    test(`${build}: ready rejects ${title}`, async () => {
      const { functions } = table();
      const { limiter } = open({ ...functions, ...change(functions) });
      await assert.rejects(limiter.ready(60_000), { code: "not_ready", message });
    });
  }

  test(`${build}: ready names a wrong return type`, async () => {
    const { limiter } = open({ ...table().functions, swap() {} });
    // On an overloaded machine the timeout can pass before swap is called.
    await until(
      () => limiter.ready(100).catch(String),
      (message) => /swap returned undefined, must return true/.test(message),
    );
  });

  test(`${build}: ready rejects a swap that reads and then writes`, async () => {
    const rows = new Map();
    async function swap(key, old, next) {
      if ((rows.get(key) ?? null) !== old) return false;
      if (old !== null) await turn();
      rows.set(key, next);
      return true;
    }
    const store = swapStore({ load: (key) => rows.get(key), swap });
    await assert.rejects(shared("1/day", { name: "api", store, deadlineMs }).ready(60_000), /swap must be atomic/);
  });
}
