// A Hono service on Node.js with limits on the site, on a route and on failed logins.
//
// Run `make npm` in the project. Then start it here:
//     npm install ../../target/npm/*.tgz
//     npm start
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { cors } from "hono/cors";
import { checkAll, shared } from "ratelimit-rs";
import { byIp, rateLimit } from "ratelimit-rs/hono";

const clientIp = byIp(); // Behind a proxy, add the setting from docs/guides/proxies.md.
// Without REDIS_URL, each process counts in memory.
const storage = { store: process.env.REDIS_URL ?? "memory://" };
const common = { ...storage, key: clientIp };

const app = new Hono();

// CORS comes first. Without its headers, a browser script cannot read a 429 response.
app.use(cors());

// Each client may send 100 requests a minute.
app.use(rateLimit("100/minute", { ...common, name: "site" }));

// In 10 minutes, each client may fail to log in 20 times, at most 5 of them for the same account.
const perAddress = shared("sliding 20/10m", { ...storage, name: "login-address" });
const perAccount = shared("sliding 5/10m", { ...storage, name: "login-account" });

async function isValid(name, password) {
  return password === "correct horse"; // Your password check.
}

app.post("/login", async (context) => {
  const address = clientIp(context);
  const { username, password } = await context.req.json();
  // Normalizing a huge name can take seconds.
  if (typeof username !== "string" || username.length > 256) return context.text("invalid name", 400);
  const account = username.normalize("NFKC").trim().toLowerCase();
  const attempt = await checkAll([[perAddress, address], [perAccount, [address, account]]]);
  if (!attempt.allowed) {
    const headers = { "retry-after": String(Math.ceil(attempt.refusal.retryAfterMs / 1000)) };
    return context.text("too many failed logins", 429, headers);
  }
  if (!(await isValid(username, password))) return context.text("wrong name or password", 401);
  await attempt.cancel(); // A successful login does not count.
  return context.text("welcome");
});

const searches = rateLimit("bucket 10 + 1/s", { ...common, name: "search" });
app.get("/search", searches, (context) => context.json({ found: [] }));

serve({ fetch: app.fetch, port: Number(process.env.PORT ?? 3000), hostname: "127.0.0.1" }, ({ port }) => {
  console.log(`listening on http://127.0.0.1:${port}`);
});
