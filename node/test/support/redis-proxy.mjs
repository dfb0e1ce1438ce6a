// A TCP proxy in front of a test's Redis server, which can lose traffic.
import { once } from "node:events";
import { connect, createServer } from "node:net";

/** Starts a proxy, which ends with the test. */
export async function startProxy(context, redisUrl) {
  const sockets = new Set();
  const proxy = {
    /** Whether replies are discarded. The commands still reach Redis. */
    losesReplies: false,
    /** How many of the next commands are discarded, each with its connection. */
    commandsToLose: 0,
    /** Closes all connections. */
    disconnect() {
      for (const socket of sockets) socket.destroy();
    },
  };
  const server = createServer((client) => {
    const redis = connect(new URL(redisUrl).port, "127.0.0.1");
    for (const [socket, other] of [
      [client, redis],
      [redis, client],
    ]) {
      sockets.add(socket);
      socket.on("error", () => {});
      socket.on("close", () => {
        sockets.delete(socket);
        other.destroy();
      });
    }
    client.on("data", (chunk) => {
      if (proxy.commandsToLose === 0) return redis.write(chunk);
      proxy.commandsToLose--;
      client.destroy();
    });
    redis.on("data", (chunk) => {
      if (!proxy.losesReplies) client.write(chunk);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => {
    server.close();
    proxy.disconnect();
  });
  return Object.assign(proxy, { url: `redis://127.0.0.1:${server.address().port}` });
}
