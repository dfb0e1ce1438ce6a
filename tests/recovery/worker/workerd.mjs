// The worker for Durable Objects. Each call is a request to one of several isolates in workerd.
import { once } from "node:events";
import { Agent, get } from "node:http";
import { text } from "node:stream/consumers";
import { bundleWorker, startMiniflare } from "../../../node/test/runtimes/workerd.mjs";
import { serve, settings } from "./serve.mjs";

const PROGRAM = `
  import { env } from "cloudflare:workers";
  import { onWarning, RateLimited, shared } from "ratelimit-rs";
  import { RateLimitStore } from "ratelimit-rs/cloudflare";
  import { concurrency } from "ratelimit-rs/concurrency";
  import { openCaller } from ${JSON.stringify(`${import.meta.dirname}/calls.mjs`)};

  // No proxy fits between a worker and an object, so the object itself waits at the bottleneck.
  export class GatedStore extends RateLimitStore {
    async fetch(request) {
      await env.GATE.fetch("http://gate/", { method: "POST", body: await request.clone().text() });
      return super.fetch(request);
    }
  }

  const call = openCaller({ shared, concurrency, onWarning, RateLimited }, env.LIMITS, env.SETTINGS);
  export default { fetch: async ({ url }) => new Response(await call(new URL(url).pathname)) };`;

const modules = await bundleWorker(PROGRAM, { resolveDir: process.cwd() });
const callers = Array.from({ length: settings.isolates }, (_, index) => `caller-${index}`);
const workers = ["store", ...callers].map((name) => ({
  name,
  modules,
  compatibilityDate: "2026-04-01",
  bindings: { SETTINGS: settings },
  serviceBindings: { GATE: { external: { address: settings.gate, http: {} } } },
  durableObjects: { LIMITS: { className: "GatedStore", scriptName: "store", useSQLite: true } },
  unsafeDirectSockets: [{ host: "127.0.0.1", port: 0 }],
}));
const miniflare = startMiniflare({ workers });
const urls = await Promise.all(callers.map((name) => miniflare.unsafeGetDirectURL(name)));

// Closes idle connections before workerd does, which would race with their reuse.
const agent = new Agent({ keepAlive: true, timeout: 2000 });
let calls = 0;
async function call(key) {
  calls += 1;
  const request = get(new URL(key, urls[calls % urls.length]), { agent });
  const [response] = await once(request, "response");
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(body);
  return body;
}

await Promise.all(urls.map(() => call("warm-up")));
await serve(call);
await miniflare.dispose();
