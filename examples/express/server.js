// An Express service with three limits. For a login, see docs/guides/login.md.
//
// Run `make npm` in the project. Then start it here:
//     npm install ../../target/npm/*.tgz
//     npm start
import express from "express";
import { byIp, rateLimit } from "ratelimit-rs/express";

// All limits have this configuration. Without REDIS_URL, each process counts in memory.
const common = {
  key: byIp(), // Behind a proxy, add the setting from docs/guides/proxies.md.
  store: process.env.REDIS_URL,
};

const app = express();

// Each client may send 100 requests a minute.
app.use(rateLimit("100/minute", { ...common, name: "site" }));

// Of those, 5 may create a report.
const reports = rateLimit("sliding 5/minute", { ...common, name: "reports" });
app.post("/reports", reports, (_, response) => {
  response.json({ queued: true });
});

// Each API key may send a burst of 10 requests, and 1 per second after that.
// The limit counts by the key's ID, which keeps the secret out of the store.
const KEY_IDS = new Map([
  ["key-of-ada", 1],
  ["key-of-bob", 2],
]);
function authenticate(request, response, next) {
  request.keyId = KEY_IDS.get(request.get("x-api-key"));
  if (request.keyId === undefined) response.sendStatus(401);
  else next();
}
const perKey = rateLimit("bucket 10 + 1/s", {
  ...common,
  name: "api",
  key: (request) => request.keyId,
  onMissingKey: "deny",
});
app.get("/api", authenticate, perKey, (_, response) => {
  response.json({ hello: "world" });
});

const server = app.listen(Number(process.env.PORT ?? 3000), "127.0.0.1", () => {
  console.log(`listening on http://127.0.0.1:${server.address().port}`);
});
