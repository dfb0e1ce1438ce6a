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
const logins = rateLimit("sliding 5/minute", { name: "login", refundIf: (status) => status < 400 });

const login = logins(async (request) => {
  const { password } = await request.json();
  const isRight = password === "open sesame";
  return Response.json({ welcome: isRight }, { status: isRight ? 200 : 401 });
});

export default {
  fetch: site((request) => {
    const { pathname } = new URL(request.url);
    return pathname === "/login" ? login(request) : Response.json({ hello: "world" });
  }),
};
