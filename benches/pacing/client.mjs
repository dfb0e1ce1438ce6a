// Calls the mock until its input closes, then prints how many calls failed: `node client.mjs VENDOR API_URL [REDIS_URL]`.
// With a Redis URL it is paced, with the options of the guide's recipe.
import { once } from "node:events";
import { createRequire } from "node:module";

const IN_FLIGHT = 16;

// The packages are installed for the tests.
const require = createRequire(new URL("../../node/test/packaging/", import.meta.url));
const [vendor, baseURL, store] = process.argv.slice(2);
const { default: Sdk, APIError } = require(vendor === "openai" ? "openai" : "@anthropic-ai/sdk");
const { pacedFetch, shared } = require("ratelimit-rs");

const options = { baseURL, apiKey: "mock" };
if (store !== undefined) {
  const limiter = shared("bucket 2 + 100/second", { name: "calls", store });
  await limiter.ready(30_000);
  const key = async (request) => `${request.url} ${(await request.json()).model}`;
  options.fetch = pacedFetch(limiter, { key, maxPauseMs: 60_000, timeoutMs: 90_000 });
}
const client = new Sdk(options);
const calls = vendor === "openai" ? client.chat.completions : client.messages;
let failed = 0;

async function work() {
  const messages = [{ role: "user", content: "hello" }];
  for (;;) {
    try {
      await calls.create({ model: "mock", messages, max_tokens: 100 + Math.floor(Math.random() * 201) });
    } catch (error) {
      if (!(error instanceof APIError)) throw error;
      failed++;
    }
  }
}

console.log("ready");
await once(process.stdin.on("end", () => process.stdout.write(`${failed}\n`, () => process.exit())), "data");
await Promise.all(Array.from({ length: IN_FLIGHT }, work));
