// Reservations in memory. The rules themselves are tested in Rust.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { clearLimits, disableLimits, setClock } from "ratelimit-rs/testing";
import { builds } from "../../support/concurrency-builds.mjs";

const DENIED = { name: "RateLimited" };
const HOUR_MS = 3_600_000;

const reserves = async (jobs, key, id) => (await jobs.reserve(key, { id })).allowed;

for (const [build, { concurrency, ManualClock }] of builds) {
  test(`${build}: a reservation takes one place, however often it is made`, async () => {
    const jobs = concurrency(2, { leaseMs: HOUR_MS });
    const decisions = [];
    for (const id of ["one", "one", "two", "three", "two"]) decisions.push(await jobs.reserve("a", { id }));
    assert.deepEqual(
      decisions.map(({ kind, remaining }) => `${kind} ${remaining}`),
      ["allowed 1", "allowed 1", "allowed 0", "denied 0", "allowed 0"],
    );
    for (const id of ["one", "one", "unknown"]) assert.equal(await jobs.release("a", { id }), true);
    assert.deepEqual([await jobs.inFlight("a"), jobs.stats().allowed, jobs.stats().denied], [1, 4, 1]);
  });

  test(`${build}: each pair of key and ID is a reservation of its own`, async () => {
    const jobs = concurrency(9, { leaseMs: HOUR_MS });
    const keys = ["a", "ab", ["a"], ["a", "b"], ["ü", Uint8Array.of(255)], Uint8Array.of(255), 7];
    const ids = ["", "b", "bc", "c", "ü", "😀", "x".repeat(100_000)];
    for (const key of keys) for (const id of ids) assert.ok(await reserves(jobs, key, id));
    for (const key of keys) {
      assert.equal(await jobs.inFlight(key), ids.length);
      for (const id of ids) await jobs.release(key, { id });
      assert.equal(await jobs.inFlight(key), 0);
    }
  });

  for (const store of [undefined, "memory://"]) {
    test(`${build}: leases and reservations share the limit in the store ${store}`, async () => {
      const jobs = concurrency(2, { name: "both", store, leaseMs: HOUR_MS });
      const takeLease = async () => {
        const lease = await jobs.hold("a");
        return [lease.decision.remaining, () => lease.release()];
      };
      const takeReservation = async () => {
        const { remaining } = await jobs.reserve("a", { id: "one" });
        return [remaining, () => jobs.release("a", { id: "one" })];
      };
      for (const [first, second] of [
        [takeLease, takeReservation],
        [takeReservation, takeLease],
      ]) {
        const [[afterFirst, releaseFirst], [afterSecond, releaseSecond]] = [await first(), await second()];
        assert.deepEqual([afterFirst, afterSecond, await jobs.inFlight("a")], [1, 0, 2]);
        await assert.rejects(jobs.hold("a"), DENIED);
        assert.equal(await reserves(jobs, "a", "two"), false);
        const waiting = jobs.run("a", () => jobs.inFlight("a"), { timeoutMs: 60_000 });
        await releaseFirst();
        assert.deepEqual([await waiting, await jobs.inFlight("a")], [2, 1]);
        await releaseSecond();
        assert.equal(await jobs.inFlight("a"), 0);
      }
    });
  }

  test(`${build}: limits of one name on memory:// share their reservations`, async () => {
    const [one, other] = [1, 1].map((limit) => concurrency(limit, { name: "one", store: "memory://" }));
    await one.reserve("a", { id: "one" });
    await assert.rejects(other.hold("a"), DENIED);
    await other.release("a", { id: "one" });
    assert.equal(await one.inFlight("a"), 0);
  });

  test(`${build}: a view reserves under its own limit, and releases under any`, async () => {
    const jobs = concurrency(1, { leaseMs: HOUR_MS });
    assert.ok(await reserves(jobs, "a", "one"));
    assert.deepEqual([await reserves(jobs, "a", "two"), await reserves(jobs.withLimit(2), "a", "two")], [false, true]);
    assert.equal((await jobs.withLimit(0).reserve("b", { id: "one" })).kind, "exceeds_limit");
    await jobs.withLimit(0).release("a", { id: "two" });
    assert.equal(await jobs.inFlight("a"), 1);
  });

  test(`${build}: a reservation expires leaseMs after its last renewal, and a waiter gets its place`, async () => {
    const clock = new ManualClock();
    const jobs = concurrency(1, { clock, leaseMs: 5000 });
    await jobs.reserve("a", { id: "one" });
    clock.advance(4000);
    await jobs.reserve("a", { id: "one" });
    const waiting = jobs.hold("a", { timeoutMs: Infinity });
    clock.advance(4999);
    assert.equal(await jobs.inFlight("a"), 1);
    clock.advance(1);
    assert.equal((await waiting).decision.atMs, 9000);
  });

  test(`${build}: an invalid ID is named`, async () => {
    const jobs = concurrency(1);
    for (const method of ["reserve", "release"]) {
      const advice = `Write ${method}(key, { id: "job-1" })`;
      for (const [options, field, message] of [
        [undefined, "id", `id is undefined, must be a string that identifies the job. ${advice}`],
        [{}, "id", `id is undefined, must be a string that identifies the job. ${advice}`],
        [{ id: 7 }, "id", `id is 7, must be a string that identifies the job. ${advice}`],
        ["one", "options", `options is "one", must be an object. ${advice}`],
        [{ id: "one", timeoutMs: 5 }, "timeoutMs", "unknown option timeoutMs; expected one of id"],
      ]) {
        await assert.rejects(jobs[method]("a", options), { name: "TypeError", code: "wrong_type", field, message });
      }
      await assert.rejects(jobs[method](undefined, { id: "one" }), { field: "key" });
    }
  });
}

test("clearLimits frees reservations", async () => {
  const both = [concurrency(1), concurrency(1, { name: "cleared", store: "memory://" })];
  for (const jobs of both) await jobs.reserve("a", { id: "one" });
  await clearLimits({ everything: true });
  for (const jobs of both) assert.ok(await reserves(jobs, "a", "two"));
});

test("under disableLimits, reserve and release succeed and change nothing", async (context) => {
  const jobs = concurrency(1, { leaseMs: HOUR_MS });
  await jobs.reserve("a", { id: "one" });
  const enable = disableLimits({ everything: true });
  context.after(enable);
  assert.deepEqual([await reserves(jobs, "a", "two"), await jobs.release("a", { id: "one" })], [true, true]);
  await assert.rejects(jobs.reserve("a"), { field: "id" });
  enable();
  assert.deepEqual([await reserves(jobs, "a", "two"), await reserves(jobs, "a", "one")], [false, true]);
});

test("reservations follow setClock", async (context) => {
  const [jobs, clock] = [concurrency(1, { leaseMs: HOUR_MS }), new ManualClock(7)];
  context.after(setClock(clock));
  assert.equal((await jobs.reserve("a", { id: "one" })).atMs, 7);
  clock.advance(HOUR_MS - 1);
  assert.equal(await reserves(jobs, "a", "two"), false);
  clock.advance(1);
  assert.ok(await reserves(jobs, "a", "two"));
});
