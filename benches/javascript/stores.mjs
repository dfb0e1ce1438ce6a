// Checks in a store, beside a peer: `node stores.mjs redis-server | postgres URL`.
import Redis from "ioredis";
import assert from "node:assert";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import pg from "pg";
import flexible from "rate-limiter-flexible";
import redisGcra from "redis-gcra";
import { PEERS_LIMIT, row, rows } from "./store-row.mjs";

function redisPeer(store) {
  const storeClient = new Redis(store.replace("unix://", ""), { enableAutoPipelining: true });
  return { storeClient, peer: (keyPrefix) => new flexible.RateLimiterRedis({ storeClient, keyPrefix, ...PEERS_LIMIT }) };
}

/** rate-limiter-flexible has no token bucket. GCRA is equivalent to one. */
const bucketPeer = (redis) => (keyPrefix) => {
  const limiter = redisGcra({ redis, keyPrefix, burst: 1e6, rate: 1, period: 60_000 });
  return { consume: async (key) => assert(!(await limiter.limit({ key })).limited, "the peer did not allow a call") };
};

/** The pool has the default size. */
const postgresPeer = (connectionString, commit) => async (tableName) => {
  const storeClient = new pg.Pool({ connectionString, options: `-c synchronous_commit=${commit}` });
  const { rows: [settings] } = await storeClient.query("SELECT current_setting('synchronous_commit') commit, current_setting('fsync') fsync");
  assert.deepEqual(settings, { commit, fsync: "on" });
  return new Promise((resolve, reject) => {
    const limiter = new flexible.RateLimiterPostgres({ storeClient, tableName, ...PEERS_LIMIT }, (error) => (error ? reject(error) : resolve(limiter)));
  });
};

/** Returns a clock for the CPU time of all the server's processes. One that has ended keeps its last reading. */
async function postgresCpuClock(connectionString) {
  const { rows: [{ file }] } = await new pg.Pool({ connectionString }).query("SELECT pg_read_file('postmaster.pid') file");
  const [parent, nanoseconds] = [Number.parseInt(file, 10), new Map()];
  return () => {
    for (const pid of readFileSync(`/proc/${parent}/task/${parent}/children`, "utf8").trim().split(" ")) {
      try {
        nanoseconds.set(pid, Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, "utf8"), 10));
      } catch (error) {
        if (!["ENOENT", "ESRCH"].includes(error.code)) throw error;
      }
    }
    return [...nanoseconds.values()].reduce((sum, each) => sum + each) / 1e9;
  };
}

const withParameter = (url, parameter) => `${url}${url.includes("?") ? "&" : "?"}${parameter}`;

const benchmarks = {
  /** The CPU time of the server's main thread. */
  async "redis-server"(store) {
    const { storeClient, peer } = redisPeer(store);
    const [, pid] = /process_id:(\d+)/.exec(await storeClient.info("server"));
    const clock = () => Number(readFileSync(`/proc/${pid}/schedstat`, "utf8").split(" ")[0]) / 1e9;
    const common = { store, peer, clock, calls: 2500 };
    await rows({ "fixed window": store, "fixed window, `join_keys=true`": withParameter(store, "join_keys=true") }, common);
    await row("token bucket", { ...common, policy: "bucket 1000000 + 1/minute", beside: "redis-gcra", peer: bucketPeer(storeClient) });
    await row("sliding window", { ...common, policy: "sliding 1000/minute" });
    // A reply costs the server more if it wakes another core, so the scheduler must not choose differently for each side.
    for (const [core, id] of [pid, process.pid].entries()) execFileSync("taskset", ["-apc", `${core}`, `${id}`]);
    await row("fixed window, sequential", { ...common, inFlight: 1, calls: 500 });
  },
  async postgres(store) {
    const common = { store, peer: postgresPeer(store, "off"), calls: 640 };
    await row("5,000 keys", common);
    await row("one key", { ...common, keys: 1 });
    await row("5,000 keys, sequential", { ...common, inFlight: 1, calls: 150 });
    const clock = await postgresCpuClock(store);
    await row("5,000 keys, sequential, server CPU time", { ...common, inFlight: 1, calls: 150, clock });
    const unprepared = { store: withParameter(store, "ratelimit_prepare=off"), inFlight: 1, calls: 150, clock };
    await row("5,000 keys, sequential, server CPU time, `ratelimit_prepare=off`", { ...common, ...unprepared });
    const synchronous = { store: withParameter(store, "synchronous_commit=on"), peer: postgresPeer(store, "on") };
    await row("5,000 keys, `synchronous_commit=on`", { ...common, ...synchronous });
  },
};

await benchmarks[process.argv[2]](process.argv[3]);
// The peers' connections would keep the process alive.
process.stdout.write("", () => process.exit());
