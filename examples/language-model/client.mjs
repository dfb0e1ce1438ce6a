// Calls a language model from any number of processes, within its request and token limits.
// Run `make npm` in the project and `python3 mock_api.py` here. Then, with the URL that it prints:
//     npm install ../../target/npm/*.tgz
//     API=http://127.0.0.1:PORT REDIS_URL=redis://127.0.0.1:6379 node client.mjs "a prompt" "another"
import { consumeAll, shared } from "ratelimit-rs";

const MODEL = "small";
const MAX_TOKENS = 4000; // An estimate: the actual cost is known only from the response.

const store = process.env.REDIS_URL ?? "memory://";
// If Redis fails, each process keeps limiting by itself.
const requests = shared("bucket 600/minute", { name: "model-requests", store, onStoreError: "local" });
const tokens = shared("bucket 60000/minute", { name: "model-tokens", store, onStoreError: "local" });

async function ask(prompt) {
  for (;;) {
    const held = await consumeAll([[requests, MODEL], [tokens, MODEL, MAX_TOKENS]], { timeoutMs: 60_000 });
    if (!held.allowed) throw new Error(`no permits for ${Math.ceil(held.refusal.retryAfterMs / 1000)} s`);
    const response = await fetch(`${process.env.API}/chat`, { method: "POST", body: JSON.stringify({ prompt }) });
    if (response.status === 429) {
      // Pauses all processes.
      await requests.block(MODEL, { ms: 1000 * (Number(response.headers.get("retry-after")) || 1) });
    } else if (!response.ok) throw new Error(`the model answered with status ${response.status}`);
    const { text, usage } = await response.json();
    await tokens.settle(MODEL, held.decisions[1], usage?.total_tokens ?? 0);
    if (response.ok) return text;
  }
}

for (const prompt of process.argv.slice(2)) console.log(await ask(prompt));
