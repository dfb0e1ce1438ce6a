// Limits each client IP address to 100 requests a minute in SvelteKit, with `@sveltejs/adapter-node`.
// Save it as src/hooks.server.ts. Without `REDIS_URL`, as in development, each process counts in memory.
//
// Static files and prerendered pages are served before this hook, so they are not limited.
//
// Behind a proxy, start the server with `ADDRESS_HEADER=x-forwarded-for` and `XFF_DEPTH`, or all clients share one
// limit. Set the depth to the number that "Proxies" (docs/guides/proxies.md) gives for your platform. If it names
// another header, use that as `ADDRESS_HEADER`.
//
// Redis needs this package's native addon, which the adapter leaves out of its output. There are two ways to deploy it:
// - List `ratelimit-rs` under `dependencies`, and install those beside the output with `npm ci --omit=dev`.
// - Make your build script `vite build && ratelimit-rs-copy build`. `node build` then needs no other files.
// The addon is for the build machine's platform only, so build in the image that runs the server.
//
// On Cloudflare, leave out `key` and the import of `ipKeyGenerator`, which needs Node's modules. The default key there
// is the client's address. Edge runtimes cannot load the addon, so choose a store from docs/guides/edge.md.
import type { RequestEvent } from "@sveltejs/kit";
import type { Handle } from "@sveltejs/kit/hooks"; // In SvelteKit 2: "@sveltejs/kit"
import { ipKeyGenerator } from "ratelimit-rs/express"; // It does not need Express.
import { rateLimit } from "ratelimit-rs/fetch";
import { building } from "$app/env"; // In SvelteKit 2: "$app/environment"

const limited = rateLimit<RequestEvent>("sliding 100/minute", {
  name: "site",
  store: process.env.REDIS_URL,
  // An IPv6 client's key is its /64 network, as with the middleware's default key. Without the 64, it would be a /56.
  key: (_, event) => ipKeyGenerator(event.getClientAddress(), 64),
  // A page counts once, even if its `load` function calls your own endpoints with `event.fetch`.
  skip: (_, event) => event.isSubRequest,
  // Prerendering has no client.
  enabled: !building,
});

export const handle: Handle = ({ event, resolve }) =>
  limited((_, event: RequestEvent) => resolve(event))(event.request, event);
