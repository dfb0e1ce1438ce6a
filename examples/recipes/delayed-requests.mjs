// Slows a client down instead of denying it: the handler waits up to 10 seconds for a permit. The limit of 100
// stops one client from filling the queue.
//
// The docstring of delayed_requests.py has the details.
//
// Start Redis, and run `node delayed-requests.mjs`.
import express from "express";
import { shared } from "ratelimit-rs";
import { byIp, rateLimit } from "ratelimit-rs/express";

const app = express();
const clientIp = byIp(); // Behind a proxy, add the setting from docs/guides/proxies.md.
const common = { key: clientIp, store: "redis://127.0.0.1:6379" };

const { key, ...storage } = common;
const pace = shared("bucket 5 + 1/second", { ...storage, name: "pace" });
app.use(rateLimit("sliding 100/minute", { ...common, name: "api" }));

app.get("/search", async (request, response, next) => {
  const closed = new AbortController();
  response.on("close", () => closed.abort()); // A client that leaves frees its turn.
  try {
    const options = { timeoutMs: 10_000, signal: closed.signal };
    const decision = await pace.consume(clientIp(request), options);
    if (decision.allowed) response.json("results");
    else response.sendStatus(429);
  } catch (error) {
    if (!closed.signal.aborted) next(error);
  }
});

app.listen(8000);
