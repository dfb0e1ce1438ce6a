// A Fastify service with three limits.
//
// Run `make npm` in the project. Then start it here:
//     npm install ../../target/npm/*.tgz
//     npm start
import Fastify from "fastify";
import { byIp, rateLimit } from "ratelimit-rs/fastify";

// All limits have this configuration. Without REDIS_URL, each process counts in memory.
const common = {
  key: byIp(), // Behind a proxy, add the setting from docs/guides/proxies.md.
  store: process.env.REDIS_URL,
  onStoreError: "local",
};

const app = Fastify();

// Each client may send 100 requests a minute. Register the plugin before the routes.
await app.register(rateLimit, { ...common, limit: "100/minute", name: "site" });

// Only failed logins count: a successful one is refunded.
const logins = { ...common, limit: "sliding 5/minute", name: "login", refundIf: (status) => status < 400 };
app.post("/login", { config: { rateLimit: logins } }, async (request, reply) => {
  const isRight = request.body?.password === "open sesame";
  return reply.code(isRight ? 200 : 401).send({ welcome: isRight });
});

const searches = { ...common, limit: "bucket 10 + 1/s", name: "search" };
app.get("/search", { config: { rateLimit: searches } }, async () => ({ found: [] }));

// Health checks are not limited at all.
app.get("/health", { config: { rateLimit: false } }, async () => "healthy");

const address = await app.listen({ port: Number(process.env.PORT ?? 3000), host: "127.0.0.1" });
console.log(`listening on ${address}`);
