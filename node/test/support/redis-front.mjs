// Puts the REST interface of Upstash before a local Redis, as far as `exec` of @upstash/redis uses it.
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { Redis } from "ioredis";

/** Returns the options for a client of the front, and the function that ends it. */
export async function startFront(redisUrl) {
  const redis = new Redis(redisUrl);
  await redis.ping();
  const server = createServer(async (request, response) => {
    const encoding = request.headers["upstash-encoding"] ?? "utf8";
    const answer = await redis.callBuffer(...(await json(request))).then(
      (result) => ({ result: result.toString(encoding) }),
      ({ message }) => ({ error: message }),
    );
    response.writeHead("error" in answer ? 400 : 200, { "content-type": "application/json" }).end(JSON.stringify(answer));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    options: { url: `http://127.0.0.1:${server.address().port}`, token: "local" },
    close() {
      server.close().closeAllConnections();
      redis.disconnect();
    },
  };
}
