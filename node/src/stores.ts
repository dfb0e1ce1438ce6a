// Stores that are reached through a user-supplied function. Their logic is in the engine.
import { integer, show, wrongType } from "./error.js";
import { bytesOf, isBytes } from "./key.js";
import { withRedis, withStores } from "./parts.js";
import { type Sender, register } from "./senders.js";

/**
 * A custom store: a function that atomically increments the counter of a key in a window, like Redis's `INCR`.
 *
 * It supports a single fixed window and a cost of 1. Denied calls are counted too.
 *
 * @param key - The storage key, in printable ASCII without spaces.
 * @param window - The sequence number of the window.
 * @param expiresAtMs - The Unix time in milliseconds from which the counter can be deleted.
 * @returns The count after the increment.
 */
export type Increment = (
  key: string,
  window: number,
  expiresAtMs: number,
) => number | bigint | PromiseLike<number | bigint>;

type Open = (policies: Float64Array, options: Uint8Array, sender: number) => number;

/** A store that is reached through your own client, as returned by `redisThrough`. Any number of limiters can use it. */
export class ClientStore {
  /** A brand that keeps other objects from matching this type. */
  declare readonly [Symbol.toStringTag]: "ClientStore";
  /** @internal */
  readonly open: Open;
  /** @internal */
  readonly sender: Sender;
  /** @internal */
  readonly number: number;

  /** @internal */
  constructor(open: Open, sender: Sender) {
    this.open = open;
    this.sender = sender;
    this.number = register(sender);
  }
}

/** One store per function, even if the program opens its limiter on every request. */
const stores = new WeakMap<object, ClientStore>();

function storeOf(given: object, open: Open, sender: Sender): ClientStore {
  if (stores.get(given)?.open !== open) stores.set(given, new ClientStore(open, sender));
  return stores.get(given) as ClientStore;
}

export function counterStore(increment: Increment): ClientStore {
  return storeOf(increment, withStores().inCounter, async ([key, window, expiresAtMs]) => {
    const count = await increment(key as string, Number(window), Number(expiresAtMs));
    const isCount = typeof count === "bigint" || Number.isSafeInteger(count);
    if (!isCount || count < 1) throw new Error(`store returned ${show(count)}, must return the new count`);
    return String(count);
  });
}

/**
 * Creates a Redis store that sends commands through your own client, so it needs no native addon. It shares its keys
 * and counters with `redis://` stores.
 *
 * With node-redis, write `redisThrough((args) => client.sendCommand(args))`. With ioredis, write
 * `redisThrough((args) => client.call(...args))`.
 *
 * @param send - Sends a command, given as an array of strings, and returns the client's reply or a promise of it. The
 *   only Redis key of each command is `args[3]`.
 * @returns The value to pass as the `store` option.
 */
export function redisThrough(send: (args: [command: string, ...args: string[]]) => unknown): ClientStore {
  if (typeof send !== "function") wrongType("send", send, "a function such as (args) => client.sendCommand(args)");
  return storeOf(send, withRedis().inRedis, async (args) => {
    const reply = await send(args as [string]);
    if (typeof reply === "string") return reply;
    if (isBytes(reply)) return new TextDecoder().decode(reply as Uint8Array);
    throw new Error(`the function returned ${show(reply)}, must return the client's answer`);
  });
}

/** An operation on the record of a key. */
export interface RecordRequest {
  /** Identifies the counters: the limit's name and its original policies. */
  readonly limit: string;
  /** Short printable ASCII; `undefined` to remove all keys. */
  readonly key: string | undefined;
  readonly message: string;
  /** The index of the key's shard; without a key, the number of shards. Each shard has its own circuit breaker. */
  readonly shard: number;
}

/** Cloudflare's errors for an exhausted quota or capacity. Traffic can cause them, so they must not fail open. */
const EXHAUSTED = /free tier|spending cap|back off|Too many subrequests|SQLITE_(FULL|TOOBIG)/;

/**
 * Creates a store whose `send` delivers each message to `applyToRecord` and returns the reply. An error with
 * `overloaded` set, or about a quota, means that the store is busy. No error is retried, not even one that is
 * `retryable`, because the operation may have been counted.
 */
export function recordStore(description: string, send: (request: RecordRequest) => PromiseLike<string>): ClientStore {
  return new ClientStore((...all) => withStores().inRecords(...all, description), async ([message = "", limit = "", shard, key]) => {
    try {
      return String(await send({ limit, key, message, shard: Number(shard) }));
    } catch (error) {
      const { overloaded, message: cause } = Object(error);
      if (overloaded !== true && !EXHAUSTED.test(cause)) throw error;
      return `busy: ${cause}`;
    }
  });
}

/** Applies a message to a record. `undefined` is the record of a key that is not stored. */
export function applyToRecord(message: string, record: Uint8Array | undefined, nowMs: number) {
  if (typeof message !== "string") wrongType("message", message, "a string");
  const before = record ?? new Uint8Array();
  const [reply = "", endsAtMs, bytes = ""] = withStores().applyToRecord(message, before, integer("now_ms", nowMs));
  const after: Uint8Array = bytesOf(bytes);
  const isChanged = after.length !== before.length || after.some((byte, index) => byte !== before[index]);
  return { reply, record: bytes === "" ? undefined : after, isChanged, endsAtMs: Number(endsAtMs) };
}
