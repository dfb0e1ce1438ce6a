// Makes the calls that ledger.py sends: ledger_worker.mjs LIBRARY URL LIMIT... It exits when its input ends.
import { once } from "node:events";
import { createInterface } from "node:readline";
import { redisThrough, shared } from "ratelimit-rs";

const [library, url, ...policies] = process.argv.slice(2);

// Without a listener for errors, ioredis logs each attempt to reconnect, and node-redis ends the process.
async function openStore() {
  if (library === "ioredis") {
    const { Redis } = await import("ioredis");
    const client = new Redis(url).on("error", () => {});
    return { client, store: redisThrough((args) => client.call(...args)) };
  }
  if (library === "node-redis") {
    const { createClient } = await import("redis");
    const client = createClient({ url }).on("error", () => {});
    await client.connect();
    return { client, store: redisThrough((args) => client.sendCommand(args)) };
  }
  return { store: url };
}

const { client, store } = await openStore();
const limits = policies.map((policy, index) => shared(policy, { name: `limit-${index}`, store }));
const decisions = new Map();

const input = createInterface(process.stdin).on("line", async (line) => {
  const [number, verb, index, key, cost, of] = JSON.parse(line);
  const limit = limits[index];
  const reply = { number, began_s: Date.now() / 1000 };
  if (verb === "ready") await limit.ready(60_000);
  else if (verb === "settle") await limit.settle(key, decisions.get(of), cost);
  else if (verb === "refund") await limit.refund(key, decisions.get(of));
  else {
    const made = await limit[verb](key, cost);
    decisions.set(number, made);
    reply.allowed = made.allowed;
    reply.degraded = made.degraded === true;
  }
  reply.ended_s = Date.now() / 1000;
  console.log(JSON.stringify(reply));
});

await once(input, "close");
if (client) {
  // Only with a built-in client does the exit send the queued writes.
  await Promise.all(limits.map((limit) => limit.ready(60_000)));
  await client.quit();
}
