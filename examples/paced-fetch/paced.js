// Reads 30 orders from an API that allows 20 requests a second, in four tasks. The tasks share one limiter, so the API
// refuses nothing.
//
// Run `make npm` in the project. Then start it here:
//     npm install ../../target/npm/*.tgz
//     npm start
import { Limiter } from "ratelimit-rs";
import { startApi } from "./api.js";

const TASKS = 4;

// In your program: the address of the API.
const api = await startApi();

// One request at once, so they are spread evenly. The network can delay four of them, which then come with those of the next
// second: 15 + 1 + 4 requests are still allowed.
const calls = new Limiter("bucket 1 + 15/second");

/** Calls the API when its limit allows it. After 10 seconds, or if `signal` is aborted, it gives up. */
async function get(path, signal) {
  const { allowed } = await calls.consume(api.host, { timeoutMs: 10_000, signal });
  if (!allowed) throw new Error("the API has too much to do");
  const response = await fetch(api + path, { signal });
  if (!response.ok) throw new Error(`${path}: status ${response.status}`);
  return response.json();
}

const ids = Array.from({ length: 30 }, (_, index) => index + 1);
const stop = new AbortController();
process.once("SIGINT", () => stop.abort());

async function work() {
  for (let id = ids.shift(); id !== undefined; id = ids.shift()) {
    const { customer } = await get(`orders/${id}`, stop.signal);
    console.log(`order ${id}: ${customer}`);
  }
}
await Promise.all(Array.from({ length: TASKS }, work));
