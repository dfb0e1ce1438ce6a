/** Views, true costs, blocks, calls over several limiters, and Redis through a client. Released lines stay as they are. */
import { Limiter, checkAll, consumeAll, fixedWindow, redisThrough, shared } from "ratelimit-rs";
import type { BlockOptions, ClientStore, Decision, Decisions, Part, SharedLimiter } from "ratelimit-rs";

const pause: BlockOptions = { ms: 1000 };
const limiter: Limiter = new Limiter("5/minute", { lockoutMs: 1000 }).withLimits("9/minute");
const early: Decision = limiter.chargeAt("ada", 0, 2);
limiter.settleAt("ada", early, 0, 1) satisfies number;
limiter.blockAt("ada", 0, pause).blocked satisfies true | undefined;
limiter.settle("bob", limiter.charge("bob", 2), 1) satisfies number;
limiter.block("bob", pause) satisfies Decision;

const stored: SharedLimiter = shared("5/minute", { name: "a", store: "memory://", lockoutMs: 1000 });
const view: SharedLimiter = stored.withLimits([fixedWindow({ limit: 9, perSeconds: 60 })]);
(await view.settle("bob", await view.charge("bob", 2), 1)) satisfies number;
(await view.block("bob", pause)) satisfies Decision;

const parts: Part[] = [[limiter, "eve"], [stored, ["eve", 7], 2]];
const answers: Decisions[] = [
  checkAll([[limiter, "bob"]]),
  await checkAll(parts),
  await consumeAll(parts, { timeoutMs: 0, signal: new AbortController().signal }),
];
for (const answer of answers) {
  if (answer.allowed) answer.decisions satisfies readonly Decision[];
  else [answer.refusal, answer.index] satisfies [Decision, number];
}

const store: ClientStore = redisThrough(async (args: [string, ...string[]]) => args[0]);
shared("5/minute", { name: "a", store });

// Store health, numeric keys, and the TLS options of a cluster.
import type { ClusterOptions, KeyLike, Restored } from "ratelimit-rs";

await (stored.ready(1000) satisfies Promise<void>);
early.decidedBy satisfies "store" | "local" | "nobody" | undefined;
[stored.stats().busy, stored.stats().failed] satisfies (number | undefined)[];
limiter.checkMany([7, 7n, ["ada", 7n]] satisfies KeyLike[]);
(restored: Restored): number => restored.changedPolicies;
({ cert: "", key: new Uint8Array(), ca: "", insecure: false, announce: "127.0.0.1:7946" }) satisfies ClusterOptions;
({ secretFile: "secret", certFile: "cert.pem", keyFile: "key.pem", caFile: "ca.pem" }) satisfies ClusterOptions;

// The status of a cluster.
import type { Cluster, ClusterStatus } from "ratelimit-rs";

(cluster: Cluster): [string | undefined, boolean, readonly string[], readonly string[]] => {
  const { leader, isLeader, connected, missing }: ClusterStatus = cluster.status();
  return [leader, isLeader, connected, missing];
};

// Views that give a token bucket another capacity and rate.
const bucket = "bucket 10 + 1/day";
for (const slow of [new Limiter(bucket), shared(bucket, { name: "buckets", store: "memory://" })]) {
  await slow.charge("ada", 10);
  const { remaining } = await slow.withLimits("bucket 1000 + 1/hour").charge("ada", 1);
  if (remaining !== 989) throw new Error(`the view has ${remaining} permits left`);
}
