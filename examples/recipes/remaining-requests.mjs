// Shows a client how many requests it has left, or `null` if no limit has counted the request.
//
// The docstring of remaining_requests.py has the details.
//
// In Koa and Hono, pass the context to `decisions`.
//
// Start Redis, and run `node remaining-requests.mjs`.
import express from "express";
import { byIp, decisions, rateLimit } from "ratelimit-rs/express";

const app = express();
const clientIp = byIp(); // Behind a proxy, add the setting from docs/guides/proxies.md.
const common = { key: clientIp, store: "redis://127.0.0.1:6379" };

app.use(rateLimit("sliding 5/minute", { ...common, name: "api" }));
app.get("/quota", (request, response) => {
  const counted = decisions(request).filter((each) => each.decidedBy !== "nobody");
  const left = counted.map((each) => each.remaining);
  response.json({ remaining: left.length > 0 ? Math.min(...left) : null });
});

app.listen(8000);
