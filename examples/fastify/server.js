// A Fastify service with limits on the site, on a route and on failed logins.
//
// Run `make npm` in the project. Then start it here:
//     npm install ../../target/npm/*.tgz
//     npm start
import Fastify from "fastify";
import { checkAll, shared } from "ratelimit-rs";
import { byIp, rateLimit } from "ratelimit-rs/fastify";

const clientIp = byIp(); // Behind a proxy, add the setting from docs/guides/proxies.md.
// Without REDIS_URL, each process counts in memory.
const storage = { store: process.env.REDIS_URL ?? "memory://" };
const common = { ...storage, key: clientIp };

const app = Fastify();

// Each client may send 100 requests a minute. Register the plugin before the routes.
await app.register(rateLimit, { ...common, limit: "100/minute", name: "site" });

// In 10 minutes, each client may fail to log in 20 times, at most 5 of them for the same account.
const perAddress = shared("sliding 20/10m", { ...storage, name: "login-address" });
const perAccount = shared("sliding 5/10m", { ...storage, name: "login-account" });

async function isValid(name, password) {
  return password === "correct horse"; // Your password check.
}

app.post("/login", async (request, reply) => {
  const address = clientIp(request);
  const { username, password } = request.body ?? {};
  // Normalizing a huge name can take seconds.
  if (typeof username !== "string" || username.length > 256) return reply.code(400).send("invalid name");
  const account = username.normalize("NFKC").trim().toLowerCase();
  const attempt = await checkAll([[perAddress, address], [perAccount, [address, account]]]);
  if (!attempt.allowed) {
    const headers = { "retry-after": String(Math.ceil(attempt.refusal.retryAfterMs / 1000)) };
    return reply.code(429).headers(headers).send("too many failed logins");
  }
  if (!(await isValid(username, password))) return reply.code(401).send("wrong name or password");
  await attempt.cancel(); // A successful login does not count.
  return "welcome";
});

const searches = { ...common, limit: "bucket 10 + 1/s", name: "search" };
app.get("/search", { config: { rateLimit: searches } }, async () => ({ found: [] }));

// Health checks are not limited at all.
app.get("/health", { config: { rateLimit: false } }, async () => "healthy");

const address = await app.listen({ port: Number(process.env.PORT ?? 3000), host: "127.0.0.1" });
console.log(`listening on ${address}`);
