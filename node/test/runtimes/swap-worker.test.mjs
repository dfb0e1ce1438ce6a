// The swap store in workerd, where I/O belongs to a request, and one request's round answers the calls of others.
import assert from "node:assert/strict";
import { once } from "node:events";
import { get } from "node:http";
import { describe, test } from "node:test";
import { until } from "../support/programs.mjs";
import { startWorker } from "./workerd.mjs";

const program = ({ deadlineMs = 3_600_000, maxConcurrency = 1, hasWaitUntil = true }) => `
  import { internal, onWarning, shared, swapStore } from "ratelimit-rs";
  import { concurrency } from "ratelimit-rs/concurrency";
  import { table } from "../support/swap-table.mjs";
  onWarning(() => {});
  const state = { isHeld: false, begun: [], log: [] };

  // Only the request that has created a WebSocket can read its state.
  const sockets = new Map();
  function currentRequest() {
    for (const [name, socket] of sockets) {
      try { return socket.readyState && name; } catch {}
    }
  }
  const { functions } = table(async () => {
    state.log.push(currentRequest());
    do await scheduler.wait(5); while (state.isHeld);
  });
  const store = swapStore({ ...functions, maxConcurrency: ${maxConcurrency} });
  const limiter = shared("sliding 10/day", { name: "api", store, deadlineMs: ${deadlineMs} });
  const jobs = concurrency(2, { name: "jobs", store, deadlineMs: 60_000, leaseMs: 3_600_000 });

  export default {
    async fetch({ url }) {
      if (!${hasWaitUntil}) internal.platform.requestContext = () => undefined;
      const [, action, name, key = "ada"] = new URL(url).pathname.split("/");
      if (action === "hold" || action === "proceed") state.isHeld = action === "hold";
      if (action === "run") return Response.json(await jobs.run(key, () => jobs.inFlight(key), { timeoutMs: 60_000 }));
      if (name === undefined) return Response.json(state);
      sockets.set(name, new WebSocketPair()[0]);
      const decided = action === "abandon" ? limiter.consume(key, { timeoutMs: Infinity }) : limiter.check(key);
      state.begun.push(name);
      return Response.json(action !== "stay" || (await decided));
    },
  };`;

async function start(context, options, settings) {
  const worker = await startWorker(context, program(options), settings);
  const hasBegun = (name) =>
    until(
      () => worker.json("/state"),
      ({ begun }) => begun.includes(name),
    );
  await worker.json("/hold");
  return {
    json: worker.json,
    /** Starts a request that waits for its check. */
    async stay(name, key = "ada") {
      const decided = worker.json(`/stay/${name}/${key}`, { signal: AbortSignal.timeout(60_000) });
      await hasBegun(name);
      return { decided };
    },
    returns: (name) => worker.json(`/leave/${name}`),
    async disconnects(name) {
      const request = get(new URL(`/stay/${name}`, worker.url), { agent: false }).on("error", () => {});
      await hasBegun(name);
      // workerd cancels a request after a TCP reset, but not after an orderly close.
      await once(request.socket.resetAndDestroy(), "close");
    },
  };
}

const outcome = ({ remaining, degraded }) => degraded ?? remaining;

// The older date resumes a promise in the request that resolves it.
for (const compatibilityDate of ["2026-04-01", "2024-09-23"]) {
  describe(compatibilityDate, { concurrency: 2 }, () => {
    for (const hasWaitUntil of [true, false]) {
      test(`waitUntil ${hasWaitUntil}: each round runs in a request that waits for it`, async (context) => {
        const { json, stay } = await start(context, { hasWaitUntil }, { compatibilityDate });
        const requests = [await stay("a"), await stay("b"), await stay("c"), await stay("d", "bob")];
        await json("/proceed");
        const decisions = await Promise.all(requests.map(({ decided }) => decided));
        assert.deepEqual(decisions.map(outcome), [9, 8, 7, 9]);
        assert.equal((await json("/state")).log.join(""), "aaddbb");
      });
    }

    for (const leaves of ["returns", "disconnects"]) {
      test(`a request that ${leaves} finishes its round, and takes its turn`, async (context) => {
        const worker = await start(context, {}, { compatibilityDate });
        await worker[leaves]("a");
        await worker[leaves]("b");
        const { decided } = await worker.stay("c");
        await worker.json("/proceed");
        assert.equal(outcome(await decided), 7);
        assert.equal((await worker.json("/state")).log.join(""), "aabb");
      });
    }

    test("a consume whose request has ended gives up its turn", async (context) => {
      const { json, stay } = await start(context, {}, { compatibilityDate });
      const first = await stay("a");
      await json("/abandon/b");
      const last = await stay("c");
      await json("/proceed");
      assert.deepEqual([outcome(await first.decided), outcome(await last.decided)], [9, 8]);
      assert.equal((await json("/state")).log.join(""), "aacc");
    });

    test("jobs of several requests take and release their leases", async (context) => {
      const { json } = await start(context, {}, { compatibilityDate });
      await json("/proceed");
      const counts = await Promise.all([1, 2, 3, 4, 5].map(() => json("/run")));
      assert.deepEqual(
        counts.filter((count) => count !== 1 && count !== 2),
        [],
      );
      await until(
        () => json("/run"),
        (count) => count === 1,
      );
    });

    test("without waitUntil, the round of a request that has ended stops blocking its key", async (context) => {
      const worker = await start(
        context,
        { hasWaitUntil: false, deadlineMs: 1000, maxConcurrency: 8 },
        { compatibilityDate },
      );
      await worker.returns("a");
      await worker.returns("b");
      await worker.json("/proceed");
      await until(
        () => worker.json("/stay/c"),
        ({ degraded }) => !degraded,
      );
      assert.match((await worker.json("/state")).log.join(""), /^a.*cc/);
    });
  });
}

test("a middleware's clearLimits empties the fallback without the WebAssembly file of the test helpers", async (context) => {
  const program = `import { shared, swapStore } from "ratelimit-rs";
    import { clearLimits } from "ratelimit-rs/fetch";
    const down = () => Promise.reject(new Error("no database"));
    export default {
      async fetch() {
        await clearLimits();
        const limiter = shared("sliding 1/day", { name: "api", store: swapStore({ load: down, swap: down }) });
        return Response.json([(await limiter.check("ada")).allowed, (await limiter.check("ada")).allowed]);
      },
    };`;
  const { json } = await startWorker(context, program);
  for (let round = 0; round < 2; round++) assert.deepEqual(await json("/"), [true, false]);
});
