// Allows three attempts at a confirmation code an hour, and resets the user's counter after the right code.
// Reset in a handler only if the key identifies exactly the authenticated account.
//
// The docstring of reset_client.py has the details.
//
// From an admin page or a background job, call `codes.reset(42)`. A key of several parts is an array.
//
// Start Redis, and run `node reset-client.mjs`.
import express from "express";
import { shared } from "ratelimit-rs";
import { byIp, rateLimit } from "ratelimit-rs/express";

const app = express();
const clientIp = byIp(); // Behind a proxy, add the setting from docs/guides/proxies.md.
const common = { key: clientIp, store: "redis://127.0.0.1:6379" };

// Stands in for your authentication.
const userId = ({ headers }) => (headers["x-token"] === "ada-secret" ? 42 : null);

const { key, ...storage } = common;
const codes = shared("sliding 3/hour", { ...storage, name: "codes" });
const attempts = rateLimit(codes, { key: userId, onMissingKey: "deny" });

app.post("/verify/:code", attempts, async (request, response, next) => {
  try {
    if (request.params.code !== "314159") return response.json("wrong");
    await attempts.reset(request);
    response.json("verified");
  } catch (error) {
    next(error);
  }
});

app.listen(8000);
