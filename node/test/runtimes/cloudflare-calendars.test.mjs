// Calendar and stepped policies, and usage, in Durable Objects.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startWorker } from "./workerd.mjs";
import { deadlineMs } from "../support/time.mjs";

const PROGRAM = `
  import { onWarning, shared } from "ratelimit-rs";
  import { RateLimitStore } from "ratelimit-rs/cloudflare";
  export { RateLimitStore };

  /** Acts as an older version, by renaming the words that it would not know. */
  export class Older extends RateLimitStore {
    async fetch(request) {
      const body = (await request.text()).replace(/month|usage/g, "later");
      return super.fetch(new Request(request, { body }));
    }
  }

  const warnings = [];
  onWarning(({ message }) => warnings.push(message));

  export default {
    async fetch(request, env) {
      if (request.method === "GET") return Response.json(warnings);
      const [{ limit, view = limit, store = "RateLimitStore", ...options }, method, ...args] = await request.json();
      const limiter = shared(limit, { name: "api", store: env[store], deadlineMs: ${deadlineMs}, ...options }).withLimits(view);
      const result = await limiter[method](...args).catch(({ code, message }) => ({ code, message }));
      return Response.json(result);
    },
  };
`;
const durableObjects = Object.fromEntries(["RateLimitStore", "Older"].map((className) => [className, { className, useSQLite: true }]));
const worker = await startWorker({ after }, PROGRAM, { durableObjects });
const call = (...all) => worker.json("/", { method: "POST", body: JSON.stringify(all) });

test("a monthly quota starts again at the month's end", async () => {
  const checkAt = (nowMs) => call({ limit: "1/month" }, "checkAt", "ada", nowMs);
  const endMs = Date.UTC(2032, 2, 1);
  const decisions = [await checkAt(Date.UTC(2032, 1, 1)), await checkAt(endMs - 5), await checkAt(endMs)];
  assert.deepEqual(decisions.map(({ retryAfterMs, degraded }) => degraded ?? retryAfterMs), [0, 5, 0]);
});

test("usage has each policy, under the limits of the view", async () => {
  const limiter = { limit: "sliding 10/day by hour; 100/year", view: "sliding 5/day by hour; 0/year" };
  const usage = async () => (await call(limiter, "usage", "ada")).map((item) => [item.policy, item.limit, item.used, item.blocked]);
  assert.deepEqual(await usage(), [[0, 5, 0, false], [1, 0, 0, false]]);
  await call({ limit: limiter.limit }, "check", "ada", 7);
  await call({ limit: limiter.limit }, "block", "ada", { ms: 60_000 });
  assert.deepEqual(await usage(), [[0, 5, 7, true], [1, 0, 7, true]]);
});

test("an older object does not turn the limit off: the local fallback decides, and usage is an error", async () => {
  const limiter = { limit: "sliding 1/day; 5/month", store: "Older", onStoreError: "allow" };
  const decisions = [await call(limiter, "consume", "ada", { timeoutMs: deadlineMs }), await call(limiter, "check", "ada")];
  assert.deepEqual(decisions.map(({ allowed, decidedBy }) => [allowed, decidedBy]), [[true, "local"], [false, "local"]]);
  assert.match(String(await worker.json("/")), /is outdated, so .*does not know this policy/);
  const denied = await call({ ...limiter, name: "closed", onStoreError: "deny" }, "check", "ada");
  assert.deepEqual([denied.allowed, denied.decidedBy], [false, "nobody"]);
  const { code, message } = await call({ limit: "5/day", store: "Older" }, "usage", "ada");
  assert.equal(code, "not_ready");
  assert.match(message, /Update ratelimit-rs/);
});
