// Fetches 30 orders in four concurrent tasks from an API that allows 20 requests a second. The tasks share one limiter,
// so the API never responds with 429.
//
// Run `make npm` in the project. Then start it here:
//     npm install ../../target/npm/*.tgz
//     npm start
import { Limiter } from "ratelimit-rs";
import { startApi } from "./api.js";

const TASKS = 4;

// In your program, this is the URL of the real API.
const api = await startApi();

// A burst size of 1 spaces the requests evenly. Network latency can push the four in flight into the next second, and
// 15 + 1 + 4 requests are still within the API's limit.
const calls = new Limiter("bucket 1 + 15/second");

/** Calls the API as soon as its limit allows. Gives up after 10 seconds, or when `signal` is aborted. */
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
