// The forms of Fastify's limits that an application of @fastify/rate-limit moves to.
import Fastify from "fastify";
import { rateLimit } from "ratelimit-rs/fastify";

const app = Fastify();
await app.register(rateLimit, { max: "sliding 100/minute" });
await app.register(rateLimit, { limit: "sliding 1000/hour", global: true });
app.get("/", { config: { rateLimit: { max: async () => "sliding 5/minute" } } }, async () => "hello");
app.setNotFoundHandler({ config: { rateLimit: "sliding 3/minute" } }, (_, reply) => reply.code(404).send());
await app.ready();
