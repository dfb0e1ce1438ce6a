// A Cloudflare worker with two limits.
//
// Run `make npm` in the project. Then start it here:
//     npm install ../../target/npm/*.tgz
//     npm start
//
// Memory belongs to one isolate of the worker, and Cloudflare runs many of them. So this protects each isolate; it is no
// exact limit for the whole worker.
import { rateLimit } from "ratelimit-rs/fetch";

// Make limits here, not in the handler: each request would get a new one.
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
