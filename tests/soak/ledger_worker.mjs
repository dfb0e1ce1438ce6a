// Makes the calls that ledger.py sends: ledger_worker.mjs URL LIMIT... It exits when its input ends.
import { createInterface } from "node:readline";
import { shared } from "ratelimit-rs";

const [store, ...texts] = process.argv.slice(2);
const limits = texts.map((text, index) => shared(text, { name: `limit-${index}`, store }));
const decisions = new Map();

createInterface(process.stdin).on("line", async (line) => {
  const [number, verb, index, key, cost, of] = JSON.parse(line);
  const limit = limits[index];
  if (verb === "ready") await limit.ready(60_000);
  else if (verb === "settle") await limit.settle(key, decisions.get(of), cost);
  else if (verb === "refund") await limit.refund(key, decisions.get(of));
  else decisions.set(number, await limit[verb](key, cost));
  const made = decisions.get(number);
  console.log(JSON.stringify({ number, allowed: made?.allowed, degraded: made?.degraded === true }));
});
