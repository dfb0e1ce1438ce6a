// Puts the REST interface of Upstash before a local Redis, as far as `exec` of @upstash/redis uses it.
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { Redis } from "ioredis";

/** Returns the options for a client of the front, a function that injects a fault, and the function that ends it. */
export async function startFront(redisUrl) {
  const redis = new Redis(redisUrl);
  await redis.ping();
  let losesNextReply = false;
  const server = createServer(async (request, response) => {
    const encoding = request.headers["upstash-encoding"] ?? "utf8";
    const answer = await redis.callBuffer(...(await json(request))).then(
      (result) => ({ result: result.toString(encoding) }),
      ({ message }) => ({ error: message }),
    );
    if (losesNextReply) {
      losesNextReply = false;
      request.socket.destroy();
      return;
    }
    response.writeHead("error" in answer ? 400 : 200, { "content-type": "application/json" }).end(JSON.stringify(answer));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    options: { url: `http://127.0.0.1:${server.address().port}`, token: "local" },
    /** Makes the front run the next command, and then close the connection instead of replying. */
    loseNextReply() {
      losesNextReply = true;
    },
    close() {
      server.close().closeAllConnections();
      redis.disconnect();
    },
  };
}
