// Keeps IP addresses out of the store by counting under their HMAC. Use `hashedIp` in all your limits and bans.
//
// The docstring of hashed_ip.py has the details.
//
// Start Redis, and run `node hashed-ip.mjs`.
import express from "express";
import { byIp, rateLimit } from "ratelimit-rs/express";

const app = express();
const clientIp = byIp(); // Behind a proxy, add the setting from docs/guides/proxies.md.
const common = { key: clientIp, store: "redis://127.0.0.1:6379" };

const SECRET = "replace me"; // Load a random secret that all workers share.

const { subtle } = crypto; // Web Crypto, which edge workers have too.
const bytes = (text) => new TextEncoder().encode(text);
const hex = (byte) => byte.toString(16).padStart(2, "0");
const HMAC = { name: "HMAC", hash: "SHA-256" };
const hmacKey = subtle.importKey("raw", bytes(SECRET), HMAC, false, ["sign"]);

async function hashedIp(request) {
  const address = bytes(clientIp(request));
  const digest = await subtle.sign(HMAC, await hmacKey, address);
  return Array.from(new Uint8Array(digest), hex).join("");
}

app.use(rateLimit("sliding 5/minute", { ...common, name: "api", key: hashedIp }));
app.get("/search", (_request, response) => response.json("results"));

app.listen(8000);
