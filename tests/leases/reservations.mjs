// For run.py: `URL PLACES LEASE_MS reserve|release IDS`, with a JSON array of IDs. Prints the result for each of them.
import { createRequire } from "node:module";
import { resolve } from "node:path";

const { concurrency } = createRequire(resolve("package.json"))("ratelimit-rs/concurrency");
const [store, places, leaseMs, method, ids] = process.argv.slice(2);
const jobs = concurrency(Number(places), { name: "runs", store, leaseMs: Number(leaseMs), deadlineMs: 60_000 });

const results = [];
for (const id of JSON.parse(ids)) {
  const key = ["team", "7"];
  results.push(method === "reserve" ? (await jobs.reserve(key, { id })).allowed : await jobs.release(key, { id }));
}
process.stdout.write(JSON.stringify(results));
