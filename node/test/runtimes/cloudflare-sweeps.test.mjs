// The billed usage of a Durable Object's sweeps, on workerd's SQLite with a simulated clock and alarm.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startWorker } from "./workerd.mjs";
import { deadlineMs } from "../support/time.mjs";

const DAY_MS = 86_400_000;
const REQUESTS = 1000;

const worker = await startWorker({ after }, `
  import { shared } from "ratelimit-rs";
  import { RateLimitStore } from "ratelimit-rs/cloudflare";

  export class Simulation {
    constructor({ storage }) { this.storage = storage; }

    /** Sends one request for each of many keys. Every nth has the cost or the block. */
    async fetch(request) {
      const { limit, overMs, nth, cost = 1, blockMs } = await request.json();
      let [nowMs, alarmMs, seed] = [Date.UTC(2030, 0), null, 1];
      Date.now = () => nowMs;
      Math.random = () => (seed = (seed * 48271) % 0x7fffffff) / 0x7fffffff;
      const usage = { read: 0, written: 0 };
      const exec = (...query) => {
        const cursor = this.storage.sql.exec(...query);
        const rows = cursor.toArray();
        usage.read += cursor.rowsRead;
        usage.written += cursor.rowsWritten;
        return rows;
      };
      const setAlarm = async (atMs) => void (usage.written++, (alarmMs = atMs));
      const storage = { sql: { exec }, deleteAll: () => this.storage.deleteAll(), getAlarm: async () => alarmMs, setAlarm };
      // Cloudflare can evict an object between any two calls.
      const object = () => new RateLimitStore({ storage });
      const store = { idFromName() {}, get: () => ({ fetch: (...sent) => object().fetch(new Request(...sent)) }) };
      const limiter = shared(limit, { name: "api", store, deadlineMs: ${deadlineMs} });
      for (let index = 0; index < ${REQUESTS}; index++) {
        nowMs += overMs / ${REQUESTS};
        if (alarmMs !== null && alarmMs <= nowMs) await ((alarmMs = null), object().alarm());
        const [key, isLong] = [String(index), index % nth === 0];
        await (isLong && blockMs ? limiter.block(key, { ms: blockMs }) : limiter.check(key, isLong ? cost : 1));
      }
      return Response.json({ ...usage, ...this.storage.sql.exec("SELECT count(*) AS rows FROM records").one() });
    }
  }

  export default { fetch: (request, { OBJECTS }) => OBJECTS.get(OBJECTS.newUniqueId()).fetch(request) };
`, { durableObjects: { OBJECTS: { className: "Simulation", useSQLite: true } } });

for (const [name, mostRows, traffic] of [
  ["mixed costs", 400, { limit: "bucket 100/day", overMs: 2 * DAY_MS, nth: 2, cost: 50 }],
  ["mixed costs on a long window", 400, { limit: "bucket 100/30d", overMs: 60 * DAY_MS, nth: 2, cost: 50 }],
  ["long blocks on a short window", 400, { limit: "sliding 5/minute", overMs: DAY_MS, nth: 10, blockMs: DAY_MS }],
  ["one very long block", 20, { limit: "sliding 5/minute", overMs: DAY_MS, nth: REQUESTS, blockMs: 365 * DAY_MS }],
]) {
  test(`with ${name} a request reads under 10 rows, and expired keys do not pile up`, async (context) => {
    const usage = await worker.json("/", { method: "POST", body: JSON.stringify(traffic) });
    context.diagnostic(JSON.stringify(usage));
    assert.ok(usage.read < 10 * REQUESTS && usage.rows <= mostRows, JSON.stringify(usage));
  });
}
