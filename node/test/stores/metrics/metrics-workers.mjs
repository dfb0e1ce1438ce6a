// Three workers of node:cluster, with a limiter each and one in a file store. Prints what AggregatorRegistry reports, twice.
import cluster from "node:cluster";
import { once } from "node:events";
import { AggregatorRegistry } from "prom-client";
import { Limiter, shared } from "ratelimit-rs";
import { registerMetrics } from "ratelimit-rs/prometheus";

// Workers answer the primary only if they create one too.
const aggregator = new AggregatorRegistry();

if (cluster.isPrimary) {
  const workers = [1, 2, 3].map(() => cluster.fork());
  await Promise.all(workers.map((worker) => once(worker, "message")));
  console.log(JSON.stringify([await aggregator.clusterMetrics(), await aggregator.clusterMetrics()]));
  workers.forEach((worker) => worker.kill());
} else {
  const own = new Limiter("sliding 2/day");
  const common = shared("sliding 2/day", { name: "common", store: process.argv[2], deadlineMs: 30_000 });
  registerMetrics({ own, common });
  for (let key = 0; key < cluster.worker.id; key++) {
    for (const limiter of [own, own, own, common]) await limiter.check(key);
  }
  process.send("ready");
}
