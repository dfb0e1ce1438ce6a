// A Hono service on Node.js with three limits.
//
// Run `make npm` in the project. Then start it here:
//     npm install ../../target/npm/*.tgz
//     npm start
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { cors } from "hono/cors";
import { byIp, rateLimit } from "ratelimit-rs/hono";

// All limits have this configuration. Without REDIS_URL, each process counts in memory.
const common = {
  key: byIp(), // Behind a proxy, add the setting from docs/guides/proxies.md.
  store: process.env.REDIS_URL,
  onStoreError: "local",
};

const app = new Hono();

// CORS comes first. Without its headers, a browser script cannot read a 429 response.
app.use(cors());

// Each client may send 100 requests a minute.
app.use(rateLimit("100/minute", { ...common, name: "site" }));

// Only failed logins count: a successful one is refunded.
const logins = rateLimit("sliding 5/minute", { ...common, name: "login", refundIf: (status) => status < 400 });
app.post("/login", logins, async (context) => {
  const { password } = await context.req.json();
  const isRight = password === "open sesame";
  return context.json({ welcome: isRight }, isRight ? 200 : 401);
});

const searches = rateLimit("bucket 10 + 1/s", { ...common, name: "search" });
app.get("/search", searches, (context) => context.json({ found: [] }));

serve({ fetch: app.fetch, port: Number(process.env.PORT ?? 3000), hostname: "127.0.0.1" }, ({ port }) => {
  console.log(`listening on http://127.0.0.1:${port}`);
});
