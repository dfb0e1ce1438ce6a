// Runs jobs until it reads a line, and exits when its input ends. See ../test_store_restarts.py.
import { setTimeout as sleep } from "node:timers/promises";
import { onWarning, shared } from "ratelimit-rs";

const [url, loops, openJobs] = process.argv.slice(2);
onWarning(() => {});
const tokens = shared("sliding 100000/day by hour", { name: "tokens", store: url });
await tokens.ready(60_000);
let hasEnded = false;
process.stdin.on("data", () => {
  hasEnded = true;
});

async function settle([key, estimate, cost]) {
  await tokens.settle(key, estimate, cost);
  console.log(key, estimate.decidedBy ?? "store", String(cost));
}

async function run(loop) {
  const jobs = [];
  for (let count = 0; !hasEnded; count++) {
    const key = `${loop}-${count}`;
    jobs.push([key, await tokens.check(key, 1000), count % 2 ? 10 : 1500]);
    if (jobs.length > Number(openJobs)) await settle(jobs.shift());
    await sleep(20);
  }
  for (const job of jobs) await settle(job);
}

await Promise.all(Array.from({ length: Number(loops) }, (_, loop) => run(loop)));
console.log("done");
