// Charges each denial, which locks a client out for as long as it keeps retrying. Keep the sliding window, because
// a token bucket would accumulate the retries as debt.
//
// The docstring of counted_retries.py has the details.
//
// Start Redis, and run `node counted-retries.mjs`.
import express from "express";
import { shared } from "ratelimit-rs";
import { byIp, rateLimit } from "ratelimit-rs/express";

const app = express();
const clientIp = byIp(); // Behind a proxy, add the setting from docs/guides/proxies.md.
const common = { key: clientIp, store: "redis://127.0.0.1:6379" };

const { key, ...storage } = common;
const attempts = shared("sliding 5/minute", { ...storage, name: "api" });

async function countRetry(request, response) {
  await attempts.charge(clientIp(request), 1);
  response.set("retry-after", "60").send("slow down");
}

app.use(rateLimit(attempts, { key: clientIp, onDenied: countRetry }));
app.get("/search", (_request, response) => response.json("results"));

app.listen(8000);
