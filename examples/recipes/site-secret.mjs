// Exempts your site's server from the API's limit, for server-side rendering. Give both sides a random
// `SITE_SECRET`, and have the site send it in `X-Site-Secret`. It must never reach a browser.
//
// The docstring of site_secret.py has the details.
//
// Start Redis, and run `node site-secret.mjs`.
import { createHash, timingSafeEqual } from "node:crypto";
import express from "express";
import { byIp, rateLimit } from "ratelimit-rs/express";

const app = express();
const clientIp = byIp(); // Behind a proxy, add the setting from docs/guides/proxies.md.
const common = { key: clientIp, store: "redis://127.0.0.1:6379" };

const { SITE_SECRET } = process.env;
// An empty secret would match every request without the header.
if (!SITE_SECRET) throw new Error("SITE_SECRET is not set");

// Compare hashes, because timingSafeEqual throws if the lengths differ.
const hash = (text) => createHash("sha256").update(text).digest();
const secretHash = hash(SITE_SECRET);

function isOwnSite({ headers }) {
  return timingSafeEqual(hash(headers["x-site-secret"] ?? ""), secretHash);
}

app.use(rateLimit("sliding 20/minute", { ...common, name: "api", skip: isOwnSite }));
app.get("/search", (_request, response) => response.json("results"));

app.listen(8000);
