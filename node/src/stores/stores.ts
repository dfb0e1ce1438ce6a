// Stores that are reached through a user-supplied function. Their logic is in the engine.
import { attached } from "../attached.js";
import { integer, show, wrongType } from "../engine/error.js";
import { bytesOf } from "../engine/key.js";
import { withRecords, withStores } from "../engine/parts.js";
import { type Sender, register } from "./senders.js";
import { report } from "../engine/warning.js";

/**
 * A custom store: a function that atomically increments the counter of a key in a window, like Redis's `INCR`.
 *
 * It supports a single fixed window and a cost of 1. Denied calls are counted too.
 *
 * @param key - The storage key, in printable ASCII without spaces.
 * @param window - The sequence number of the window or, for a calendar window, its start in whole hours since 1970.
 * @param expiresAtMs - The Unix time in milliseconds from which the counter can be deleted.
 * @returns The count after the increment.
 */
export type Increment = (
  key: string,
  window: number,
  expiresAtMs: number,
) => number | bigint | PromiseLike<number | bigint>;

type Open = (policies: Float64Array, options: Uint8Array, sender: number) => number;

/** A store that is reached through your own client, from `redisThrough` or `swapStore`. Many limiters can use it. */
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
  hasQueue = false;

  /** @internal */
  constructor(open: Open, sender: Sender) {
    this.open = open;
    this.sender = sender;
    this.number = register(sender);
  }

  /** @internal For `unwrapped`. */
  get ratelimitSelf(): this {
    return this;
  }
}

/** One store per function and kind, even if the program opens its limiter on every request. */
const stores = new WeakMap<object, Record<string, ClientStore>>();

export function storeOf(given: object, kind: string, open: Open, sender: Sender, source = String(given)): ClientStore {
  attached.hasClientStores = true;
  const byKind = stores.get(given) ?? {};
  stores.set(given, byKind);
  return (byKind[kind] ??= new ClientStore(open, watched(source, sender)));
}

/** One warning is given after this many rounds of creating and then using stores with the same source text. */
const MANY_ROUNDS = 10;
/** The bound on `usages`, for programs that generate functions. */
const MAX_SOURCES = 100;
const usages = new Map<string, { rounds: number; isUsed: boolean }>();
let hasWarned = false;

/**
 * Detects a function that is written inside a request handler, and so creates a new store each time. Stores that are
 * created together, as at startup, count as one round.
 */
function watched(source: string, sender: Sender): Sender {
  const usage = usages.get(source) ?? { rounds: 1, isUsed: false };
  if (usages.size > MAX_SOURCES) usages.clear();
  usages.set(source, usage);
  if (usage.isUsed) usage.rounds++;
  usage.isUsed = false;
  if (usage.rounds === MANY_ROUNDS && !hasWarned) {
    hasWarned = true;
    const effect = "a store seems to be created for each request, so it has no local fallback or circuit breaker";
    const instead = "Create the store's function once, outside the handler";
    report({ code: "limiter_per_request", message: `limiter_per_request: ${effect}. ${instead}` });
  }
  return (args) => ((usage.isUsed = true), sender(args));
}

export function counterStore(increment: Increment): ClientStore {
  return storeOf(increment, "counter", withStores().inCounter, async ([key, window, expiresAtMs]) => {
    const count = await increment(key as string, Number(window), Number(expiresAtMs));
    const isCount = typeof count === "bigint" || Number.isSafeInteger(count);
    if (!isCount || count < 1) throw new Error(`store returned ${show(count)}, must return the new count`);
    return String(count);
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
const EXHAUSTED = /free tier|spending cap|back off|Too many (sub|API )requests|SQLITE_(FULL|TOOBIG)/;
/** The other side rejects a policy string or a message of this side only if it runs an older version. */
const OUTDATED = /\(at offset \d+\)|message is unknown/;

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
      if (EXHAUSTED.test(cause)) return `exhausted: ${cause}`;
      if (OUTDATED.test(cause)) return "outdated: it does not know this policy or call. Update ratelimit-rs there";
      if (overloaded === true) return `busy: ${cause}`;
      throw error;
    }
  });
}

/** Not inferred, because the declarations would then have a generic `Uint8Array`, which needs TypeScript 5.7. */
interface AppliedMessage {
  reply: string;
  record: Uint8Array | undefined;
  isChanged: boolean;
  endsAtMs: number;
}

/** Applies a message to a record. `undefined` is the record of a key that is not stored. */
export function applyToRecord(message: string, record: Uint8Array | undefined, nowMs: number): AppliedMessage {
  if (typeof message !== "string") wrongType("message", message, "a string");
  const before = record ?? new Uint8Array();
  const [reply = "", endsAtMs, bytes = ""] = withRecords().applyToRecord(message, before, integer("now_ms", nowMs));
  const after: Uint8Array = bytesOf(bytes);
  const isChanged = after.length !== before.length || after.some((byte, index) => byte !== before[index]);
  return { reply, record: bytes === "" ? undefined : after, isChanged, endsAtMs: Number(endsAtMs) };
}
