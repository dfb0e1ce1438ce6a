// A contended swap store with the default options. A swap has to be lost within the deadline, in real time.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { builds } from "../support/concurrency-builds.mjs";
import { contended } from "../support/swap-table.mjs";

for (const [build, { concurrency, shared, swapStore }] of builds) {
  describe(build, () => {
    test("an acquire that loses swaps until its deadline is denied", async () => {
      const { state, functions } = contended();
      const jobs = concurrency(1, { name: "jobs", store: swapStore(functions), deadlineMs: undefined });
      const result = await jobs.hold("ada").catch((error) => error);
      state.isContended = false;
      assert.equal(result.name, "RateLimited");
    });

    test("under contention a charge counts locally, and consume waits", async () => {
      const { state, functions } = contended();
      const limiter = shared("sliding 2/day", { name: "api", store: swapStore(functions), deadlineMs: undefined });
      const waiting = limiter.consume("ada", { timeoutMs: 120_000 });
      const charged = await limiter.charge("ada", 1);
      state.isContended = false;
      const waited = await waiting;
      assert.deepEqual([charged.allowed, charged.decidedBy], [true, "local"]);
      assert.deepEqual([waited.allowed, waited.degraded], [true, undefined]);
    });
  });
}
