// A worker of run.py. It loads the package that is installed in its working directory.
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { createInterface } from "node:readline";

const { concurrency } = createRequire(resolve("package.json"))("ratelimit-rs/concurrency");
const [store, places, leaseMs, deadlineMs] = process.argv.slice(2);
const times = { leaseMs: Number(leaseMs), deadlineMs: Number(deadlineMs) };
const jobs = concurrency(Number(places), { name: "jobs", store, onStoreError: "deny", ...times });
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

async function job() {
  process.stdout.write("running\n");
  return !(await lines.next()).done;
}

process.stdout.write("ready\n");
while (await jobs.run("ada", job, { timeoutMs: 120_000 }));
