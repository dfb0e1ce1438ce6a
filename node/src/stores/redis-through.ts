// The Redis store that sends its commands through the user's own client.
import redis from "../../dist/redis.wasm";
import { checkOptions, show, wrongType } from "../engine/error.js";
import { isBytes } from "../engine/key.js";
import { load, withStores } from "../engine/parts.js";
import { type ClientStore, storeOf } from "./stores.js";

/** Options of `redisThrough`. */
export interface RedisThroughOptions {
  /**
   * Sets Upstash's script flag `allow-key-locking`, so that a call locks only its own key instead of the whole database.
   * Other Redis servers reject the flag, and then every call fails. Defaults to false.
   */
  readonly allowKeyLocking?: boolean | undefined;
}

/**
 * Creates a Redis store that sends commands through your own client, so it needs no native addon. It shares its keys
 * and counters with `redis://` stores.
 *
 * Call it once, outside any request handler: the store holds the local fallback and the circuit breaker.
 *
 * With a concurrency limit, await your jobs before you close the client, or their places stay taken until they expire.
 *
 * A mock that cannot run scripts, such as ioredis-mock, makes every check a store failure: test with `memory://`.
 * With a proxy or a cluster, a key that is not valid UTF-8 can get a separate counter, so use only strings as keys.
 *
 * With node-redis, write `redisThrough((args) => client.sendCommand(args))`. With ioredis, write
 * `redisThrough((args) => client.call(...args))`.
 *
 * @param send - Sends a command, given as an array of strings, and returns the client's reply or a promise of it. The
 *   only Redis key of each command is `args[3]`.
 * @param options - Settings for a particular server.
 * @returns The value to pass as the `store` option.
 */
export function redisThrough(
  send: (args: [command: string, ...args: string[]]) => unknown,
  options: RedisThroughOptions = {},
): ClientStore {
  if (typeof send !== "function") wrongType("send", send, "a function such as (args) => client.sendCommand(args)");
  checkOptions(options, "allowKeyLocking");
  const { allowKeyLocking = false } = options;
  if (typeof allowKeyLocking !== "boolean") wrongType("allowKeyLocking", allowKeyLocking, "true or false");
  withStores();
  const { inRedis } = load(redis);
  return storeOf(send, `redis ${allowKeyLocking}`, (...all) => inRedis(...all, allowKeyLocking), async (args) => {
    const reply = await send(args as [string]);
    if (typeof reply === "string") return reply;
    if (isBytes(reply)) return new TextDecoder().decode(reply as Uint8Array);
    throw new Error(`the function returned ${show(reply)}, must return the client's answer`);
  });
}
