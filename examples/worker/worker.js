// A Cloudflare worker with two limits.
//
// Run `make npm` in the project. Then start it here:
//     npm install ../../target/npm/*.tgz
//     npm start
//
// The counters are in the memory of one isolate, and Cloudflare runs many. So this protects each isolate, but is not an
// exact limit for the whole worker.
import { rateLimit } from "ratelimit-rs/fetch";

// Create limits at module level. Inside the handler, each request would get fresh counters.
const site = rateLimit("100/minute", { name: "site" });
const reports = rateLimit("sliding 5/minute", { name: "reports" });

const createReport = reports(() => Response.json({ queued: true }));

export default {
  fetch: site((request) => {
    const { pathname } = new URL(request.url);
    return pathname === "/reports" ? createReport(request) : Response.json({ hello: "world" });
  }),
};
