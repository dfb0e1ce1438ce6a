// A mock of a rate-limited API: 20 requests in any second.
import { once } from "node:events";
import { createServer } from "node:http";
import { Limiter } from "ratelimit-rs";

/** Starts the API on a free local port, and returns its URL. It does not keep the process alive. */
export async function startApi() {
  const limiter = new Limiter("sliding 20/second");
  const server = createServer((request, response) => {
    response.statusCode = limiter.allow("customer 7") ? 200 : 429;
    response.end(JSON.stringify({ path: request.url, customer: "ada" }));
  });
  server.listen(0, "127.0.0.1").unref();
  await once(server, "listening");
  return new URL(`http://127.0.0.1:${server.address().port}/`);
}
