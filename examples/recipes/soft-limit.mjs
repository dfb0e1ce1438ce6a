// A soft limit, which gives a client that is over it a cheaper result instead of an error. A client's fourth request
// in a minute gets "cached", with status 200.
//
// In Express, `onDenied` can pass the request on. In Hono, the `handler` option receives `next`. In Next's
// middleware, return `NextResponse.next()` or a rewrite from `onDenied`. In any framework, you can use a dry run, as
// soft_limit.py does.
//
// Start Redis, and run `node soft-limit.mjs`.
import express from "express";
import { byIp, rateLimit } from "ratelimit-rs/express";

const app = express();
const clientIp = byIp(); // Behind a proxy, add the setting from docs/guides/proxies.md.
const common = { key: clientIp, store: "redis://127.0.0.1:6379" };

const soft = rateLimit("sliding 3/minute", {
  ...common,
  name: "soft",
  onDenied(_request, response, _decision, next) {
    response.locals.isOverLimit = true;
    next();
  },
});
app.get("/news", soft, (_request, response) => {
  response.json(response.locals.isOverLimit ? "cached" : "fresh");
});

app.listen(8000);
