// Gives each combination of address and user its own counter. Keep the `"guest"`: if a part of the key is missing,
// the request is not limited.
//
// The docstring of address_and_user.py has the details.
//
// Start Redis, and run `node address-and-user.mjs`.
import express from "express";
import { byIp, rateLimit } from "ratelimit-rs/express";

const app = express();
const clientIp = byIp(); // Behind a proxy, add the setting from docs/guides/proxies.md.
const common = { key: clientIp, store: "redis://127.0.0.1:6379" };

// Stands in for your authentication.
const user = ({ headers }) => (headers["x-token"] === "ada-secret" ? "ada" : "guest");

app.use(rateLimit("sliding 20/minute", { ...common, name: "api", key: [clientIp, user] }));
app.get("/search", (_request, response) => response.json("results"));

app.listen(8000);
