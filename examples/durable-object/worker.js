// A Cloudflare worker with one exact limit for all of its isolates: 5 requests a minute for each client.
//
// Run `make npm` in the project. Then start it here:
//     npm install ../../target/npm/*.tgz
//     npm start
//
// Durable Objects store the counters, so they survive a restart. wrangler.toml binds their class as LIMITS.
import { env } from "cloudflare:workers";
import { rateLimit } from "ratelimit-rs/fetch";
export { RateLimitStore } from "ratelimit-rs/cloudflare";

const limited = rateLimit("sliding 5/minute", { name: "site", store: env.LIMITS });

export default { fetch: limited(() => Response.json({ hello: "world" })) };
