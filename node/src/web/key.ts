import type { ClientOptions } from "../http.js";
import type { Key, KeyLike } from "../key.js";
import { headerKey, readKey, wrongType } from "../internal.js";
import { addressesOf } from "./address.js";
import type { Options } from "./options.js";
import { type MaybePromise, type Platform, isPromise, then } from "./platform.js";
import type { Warn } from "./warnings.js";

/** A key, where to find it, or nothing if the request has none. A list with a missing part is no key. */
export type FoundKey = KeyLike | FromRequest | null | undefined | readonly FoundKey[];

/** Returns the key of a request for a limiter; `null` if there is none. */
export type KeyReader<R, C> = (request: R, context: C) => MaybePromise<Key | null>;

/** Reads the key of a request. */
export type ReadKey<R, C> = (request: R, context: C) => MaybePromise<FoundKey>;

/** Where the key of a request comes from: `byIp()`, `byHeader(name)`, a function, or a list of these. */
export type KeySource<R, C> = FromRequest | ReadKey<R, C> | readonly KeySource<R, C>[];

/** What `byIp` and `byHeader` return. */
export interface FromRequest {
  /** @internal */
  reader<R, C>(platform: Platform<R, C>, warn: Warn): (request: R, context: C) => Key | null;
  /** @internal The header that has to be there. */
  readonly header?: string;
}

/**
 * Uses the client's address as the key. This is the default.
 *
 * Behind proxies set `trustedProxies`: their number, or their networks such as `["10.0.0.0/8"]`. Without it the address
 * is the one that the framework gives. IPv6 addresses are cut to a network of `ipv6Prefix` bits, 64 by default.
 *
 * ```js
 * app.use(rateLimit("100/minute", { key: byIp({ trustedProxies: 1 }) }));
 * app.use(rateLimit("100/minute", { key: (request) => request.user?.id ?? byIp() }));
 * ```
 */
export function byIp(options: ClientOptions = {}): FromRequest {
  return addressesOf(options);
}

/**
 * Uses the value of a header as the key. Without that header a request has no key, and is not limited unless
 * `onMissingKey` is `"deny"`.
 *
 * Only use a header that has been verified: a client that can choose its key has no limit.
 *
 * ```js
 * app.use(rateLimit("1000/hour", { key: byHeader("x-api-key"), onMissingKey: "deny" }));
 * ```
 */
export function byHeader(name: string): FromRequest {
  if (typeof name !== "string" || name === "") wrongType("name", name, "the name of a header");
  const header = name.toLowerCase();
  return { header, reader: (platform) => (request) => headerKey(platform.lines(request, header).map(received)) };
}

/** Returns the bytes that a header's value had, which servers show as one character each. */
function received(line: string): string | Uint8Array {
  if (!/[^\0-\x7f]/.test(line) || /[^\0-\xff]/.test(line)) return line;
  return Uint8Array.from(line, (character) => character.charCodeAt(0));
}

/** Makes the function that reads the key of a request. */
export function keyReader<R, C>({ key = byIp(), perRoute }: Options<R, C>, platform: Platform<R, C>, warn: Warn) {
  return readerOf(perRoute && platform.route ? [platform.route, key] : key, platform, warn);
}

function readerOf<R, C>(source: KeySource<R, C>, platform: Platform<R, C>, warn: Warn): KeyReader<R, C> {
  if (typeof source === "function") return fromFunction(source as ReadKey<R, C>, platform, warn);
  if (isFromRequest(source)) return source.reader(platform, warn);
  if (!Array.isArray(source)) wrongType("key", source, "byIp(), byHeader(name), a function or a list of these");
  const readers = source.map((part) => readerOf(part, platform, warn));
  return (request, context) => {
    // One after the other: if a function throws, no promise of another is left without a handler.
    let parts: MaybePromise<(Key | null)[]> = [];
    for (const read of readers) {
      parts = then(parts, (found) => then(read(request, context), (part) => (found.push(part), found)));
    }
    return then(parts, join);
  };
}

function fromFunction<R, C>(read: ReadKey<R, C>, platform: Platform<R, C>, warn: Warn): KeyReader<R, C> {
  const readers = new WeakMap<FromRequest, (request: R, context: C) => Key | null>();

  function keyOf(found: FoundKey, request: R, context: C): Key | null {
    if (typeof found === "string") return found;
    if (Array.isArray(found)) return join(found.map((part) => keyOf(part, request, context)));
    // The limiter refuses what is no key.
    if (!isFromRequest(found)) return readKey(found as KeyLike) ?? null;
    let reader = readers.get(found);
    if (reader === undefined) readers.set(found, (reader = found.reader(platform, warn)));
    return reader(request, context);
  }

  return (request, context) => {
    const found = read(request, context);
    return isPromise(found) ? found.then((found) => keyOf(found, request, context)) : keyOf(found, request, context);
  };
}

/** Returns the header without which requests have no key, if that depends on a header alone. */
export function headerOf(source: unknown): string | undefined {
  return isFromRequest(source) ? source.header : undefined;
}

function isFromRequest(source: unknown): source is FromRequest {
  return typeof source === "object" && typeof (source as FromRequest | null)?.reader === "function";
}

/** Joins parts to one key; without one of them there is no key. */
function join(parts: readonly (Key | null)[]): Key | null {
  if (parts.includes(null)) return null;
  if (!parts.some(Array.isArray)) return parts as Key;
  // With their lengths, so that [["a", "b"], "c"] is not ["a", ["b", "c"]].
  return parts.flatMap((part) => (Array.isArray(part) ? [String(part.length), ...part] : ["", part]));
}
