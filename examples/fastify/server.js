// A Fastify service with three limits.
//
// Run `make npm` in the project. Then start it here:
//     npm install ../../target/npm/*.tgz
//     npm start
import Fastify from "fastify";
import { rateLimit } from "ratelimit-rs/fastify";

// Behind one proxy, such as nginx or a load balancer: Fastify({ trustProxy: 1 }).
const app = Fastify();

// Each client may send 100 requests a minute. Register the plugin before the routes.
await app.register(rateLimit, { limit: "100/minute", name: "site" });

// Only failed logins count: a successful one is refunded.
const logins = { limit: "sliding 5/minute", name: "login", refundIf: (status) => status < 400 };
app.post("/login", { config: { rateLimit: logins } }, async (request, reply) => {
  const isRight = request.body?.password === "open sesame";
  return reply.code(isRight ? 200 : 401).send({ welcome: isRight });
});

app.get("/search", { config: { rateLimit: "bucket 10 + 1/s" } }, async () => ({ found: [] }));

// Health checks are not limited at all.
app.get("/health", { config: { rateLimit: false } }, async () => "healthy");

const address = await app.listen({ port: Number(process.env.PORT ?? 3000), host: "127.0.0.1" });
console.log(`listening on ${address}`);
