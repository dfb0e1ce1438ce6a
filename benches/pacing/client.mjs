// Calls the mock until its input closes: `node client.mjs API_URL REDIS_URL NAME IN_FLIGHT`.
import { once } from "node:events";
import { createRequire } from "node:module";

// The packages are installed for the tests.
const require = createRequire(new URL("../../node/test/", import.meta.url));
const { OpenAI, RateLimitError } = require("openai");
const { pacedFetch, shared } = require("ratelimit-rs");

const [baseURL, store, name, inFlight] = process.argv.slice(2);
const limiter = shared("bucket 2 + 100/s", { name, store, onStoreError: "local" });
const client = new OpenAI({ baseURL, apiKey: "mock", fetch: pacedFetch(limiter, { timeoutMs: 30_000 }) });

async function work() {
  for (;;) {
    try {
      await client.chat.completions.create({ model: "mock", messages: [{ role: "user", content: "hello" }] });
    } catch (error) {
      // The mock counts the 429s, also those that outlast the SDK's retries.
      if (!(error instanceof RateLimitError)) throw error;
    }
  }
}

await limiter.ready(5000);
console.log("ready");
await once(process.stdin.on("end", () => process.exit()), "data");
await Promise.all(Array.from({ length: Number(inFlight) }, work));
