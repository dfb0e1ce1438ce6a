// Redis clients for the rows that need a server. Each has its own, which ends with its side of the row.
import { once } from "node:events";
import { Redis } from "ioredis";
import { startRedis } from "../../../../node/test/support/redis.mjs";

async function connect({ after }) {
  const { url, server } = await startRedis();
  after(() => server.kill("SIGKILL"));
  const client = new Redis(url, { retryStrategy: null });
  after(() => client.disconnect());
  await client.ping();
  return client;
}

/** Returns a client that has lost its server. */
export async function failedRedis(context) {
  const client = await connect(context);
  const ended = once(client, "end");
  await client.quit();
  await ended;
  return client;
}

/** Returns what @upstash/ratelimit takes as `redis`. Its scripts get the time as an argument, so from the manual clock. */
export async function upstashRedis(context) {
  const client = await connect(context);
  return {
    evalsha: (hash, keys, args) => client.evalsha(hash, keys.length, ...keys, ...args),
    async eval(script, keys, args) {
      // The first line has a flag that only Upstash's servers know.
      const portable = script.replace(/^#!.*/, "");
      // A key would expire by the server's real clock.
      const transaction = client.multi().eval(portable, keys.length, ...keys, ...args);
      const [[error, result]] = await transaction.persist(keys[0]).exec();
      if (error !== null) throw error;
      return result;
    },
  };
}
