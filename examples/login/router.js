// Limits a library's router that has a login among other routes, and refunds only successful logins.
//
// Sign-ups and reset mails succeed with the same status as a login, so one limit that refunds on the whole router would
// leave them unlimited. The first limit here counts only the login, and refunds its successes. The second counts all
// other paths, and refunds nothing.
//
// Keep both limits on the router, where every spelling of a path meets one of them. Suppose that you attached the first
// to the route `/auth/login` instead. In Express 4, a request for `/auth//login` would miss that route's limit, and
// still reach the library's login.
import express from "express";
import { rateLimit } from "ratelimit-rs/express";
import { clientIp, storage } from "./attempts.js";

export const authRoutes = express.Router(); // Stands in for the library's router.

/**
 * Reads the path within the router. Express ignores its case, and more than one trailing slash can reach the login.
 * @param {import("express").Request} request
 */
const isLogin = ({ path }) => /^\/login\/*$/i.test(path);

const options = { ...storage, key: clientIp, methods: ["POST"] };
const failures = rateLimit("sliding 30/10m", {
  ...options,
  name: "login",
  skip: (request) => !isLogin(request),
  refundIf: [[200, 299]],
});
const others = rateLimit("sliding 30/10m", { ...options, name: "auth", skip: isLogin });

export const app = express();
app.use("/auth", failures, others, authRoutes);
