/** Views, true costs, blocks, calendars and usage. */
import {
  type BlockOptions,
  type ClientStore,
  type Cluster,
  type ClusterOptions,
  type ClusterStatus,
  checkAll,
  consumeAll,
  type Decision,
  type Decisions,
  fixedWindow,
  type Held,
  type KeyLike,
  Limiter,
  type Part,
  type Restored,
  redisThrough,
  type SharedLimiter,
  shared,
  type Usage,
} from "ratelimit-rs";

// Views, true costs, blocks, calls over several limiters, and Redis through a client.
{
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

  const parts: Part[] = [
    [limiter, "eve"],
    [stored, ["eve", 7], 2],
  ];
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
  await (stored.ready(1000) satisfies Promise<void>);
  early.decidedBy satisfies "store" | "local" | "nobody" | undefined;
  [stored.stats().busy, stored.stats().failed] satisfies (number | undefined)[];
  limiter.checkMany([7, 7n, ["ada", 7n]] satisfies KeyLike[]);
  (restored: Restored): number => restored.changedPolicies;
  ({ cert: "", key: new Uint8Array(), ca: "", insecure: false, announce: "127.0.0.1:7946" }) satisfies ClusterOptions;
  ({ secretFile: "secret", certFile: "cert.pem", keyFile: "key.pem", caFile: "ca.pem" }) satisfies ClusterOptions;

  // The status of a cluster.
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
}

// Settling on the result of checkAll and consumeAll.
{
  const tokens = new Limiter("sliding 100/minute");
  const now: Held<number> = checkAll([[tokens, "ada", 40]]);
  [now.settle(tokens, 5), now.cancel()] satisfies number[];

  const stored = shared("sliding 100/minute", { name: "tokens", store: "memory://" });
  const later: Held = await consumeAll([[stored, "ada", 40]], { timeoutMs: 0 });
  [await later.settle(stored, 5), await later.cancel()] satisfies number[];
  if (!later.allowed) later.refusal.retryAfterMs satisfies number | null;

  [now, later, { allowed: true, decisions: [], refusal: null, index: null }] satisfies Decisions[];
}

// Calendar and stepped policies, and usage.
{
  const api = new Limiter("sliding 1000000/day by minute; 10000/month from day 15 in UTC+05:30");
  for (const policy of new Limiter(api.policies).policies) {
    if (policy.algorithm === "fixed_window") policy.period satisfies string | undefined;
    if (policy.algorithm === "sliding_window") policy.step satisfies "second" | "minute" | "hour" | "day" | undefined;
  }

  const stored = shared("10000/month", { name: "usage", store: "memory://" });
  const all: Usage[] = [...api.usage("acme"), ...api.usageAt("acme", 0), ...(await stored.usage("acme"))];
  for (const { policy, limit, used, remaining, resetAfterMs, blocked } of all) {
    [policy, limit, used, remaining, resetAfterMs] satisfies number[];
    blocked satisfies boolean;
  }
}
