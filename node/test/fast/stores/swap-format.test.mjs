// The swap store's keys and values are those of the fixture that all languages share.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { builds } from "../../support/concurrency-builds.mjs";
import { keyOf } from "../../support/replay.mjs";
import { table } from "../../support/swap-table.mjs";

const fixture = JSON.parse(readFileSync(new URL("../../../../tests/data/swap-format.json", import.meta.url), "utf8"));

for (const [build, { concurrency, onWarning, shared, swapStore }] of builds) {
  // These tests create many stores from the same source text, as a request handler would.
  onWarning(() => {});

  test(`${build}: each check of the fixture reads the value before it, and writes its own`, async () => {
    for (const { why, limits, name, key, storage_key: storageKey, steps } of fixture.rate_limits) {
      const { rows, functions } = table();
      const limiter = shared(limits, { name, store: swapStore(functions), refusalMemoryMs: 0 });
      for (const step of steps) {
        // Only a check can be given its time, so the values of other operations come from the fixture.
        if (step.op === "check") {
          const { allowed } = await limiter.checkAt(keyOf(key), step.now_ms, step.cost);
          assert.deepEqual([allowed, [...rows.keys()]], [step.result, [storageKey]], why);
          const { value, expiresAtMs } = rows.get(storageKey);
          assert.deepEqual([value, expiresAtMs === undefined], [step.value, step.expires_in_ms === null], why);
        }
        rows.set(storageKey, { value: step.value });
      }
    }
  });

  test(`${build}: a reservation has the fixture's key and stored ID`, async () => {
    for (const { why, limit, lease_ms: leaseMs, name, key, storage_key: storageKey, steps } of fixture.reservations) {
      const { rows, functions } = table();
      const [{ id, stored_id: storedId }] = steps;
      await concurrency(limit, { name, store: swapStore(functions), leaseMs }).reserve(keyOf(key), { id });
      assert.deepEqual([...rows.keys()], [storageKey], why);
      assert.match(rows.get(storageKey).value, new RegExp(`^02[0-9a-f]+:01${storedId}`), why);
    }
  });
}
