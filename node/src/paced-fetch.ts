// A `fetch` that waits for permits, and pauses when the server asks.
import pausePart from "../dist/pause.wasm";
import { countsOf } from "./counts.js";
import type { Decision } from "./decision.js";
import { type Details, checkOptions, integer, invalid, show, wrongType } from "./error.js";
import { type KeyLike, checkKey, pack, readKey } from "./key.js";
import type { Limiter } from "./limiter.js";
import { checkWait } from "./options.js";
import { load } from "./parts.js";
import type { SharedLimiter } from "./shared.js";
import { report } from "./warning.js";

type Fetch = (input: string | URL | Request, init?: RequestInit) => Promise<Response>;
type FromRequest<T> = T | ((request: Request) => T | PromiseLike<T>);

const DEFAULT_MAX_PAUSE_MS = 3_600_000;
const LONGEST_BLOCK_MS = 31_622_400_000;

/** Options of `pacedFetch`. */
export interface PacedFetchOptions {
  /**
   * The longest wait for permits, in milliseconds, or `Infinity` for no timeout. If the wait is already known to be
   * longer, the request is denied immediately.
   */
  readonly timeoutMs: number;
  /**
   * The key, or a function that returns it for a copy of the request. Defaults to the host and port, such as
   * `"api.example.com:443"`.
   */
  readonly key?: FromRequest<KeyLike> | undefined;
  /**
   * The number of permits per request, or a function that returns it for a copy of the request. The function may read
   * the copy's body, which is absent if `init.body` is a stream. Defaults to 1.
   */
  readonly cost?: FromRequest<number> | undefined;
  /** The longest pause that a response can cause, in milliseconds, from 0 (never pause) to 366 days. Defaults to an hour. */
  readonly maxPauseMs?: number | undefined;
  /** The function that sends the requests. Defaults to the global `fetch`. */
  readonly fetch?: Fetch | undefined;
}

/** The error of a paced request that got no permits, and so was not sent. */
export class RateLimited extends Error implements Details {
  /** Always `RateLimited`. */
  override readonly name = "RateLimited";
  /** Always `rate_limited`. */
  readonly code = "rate_limited";
  /** Always 0, as for every error specific to this package. */
  readonly number = 0;
  /** Always empty, because no argument is invalid. */
  readonly field = "";
  /** Always `null`. */
  readonly offset = null;

  /**
   * @param decision - The denial. Its `retryAfterMs` is the time until a retry can succeed.
   * @param key - The key that was denied.
   */
  constructor(readonly decision: Decision, readonly key: KeyLike) {
    // OpenAI's SDK replaces any error that mentions a timeout, and the decision would be lost.
    const { kind, limit, retryAfterMs: ms } = decision;
    super(`${kind}: the limit is ${limit}, ${ms === null ? "waiting does not help" : `try again in ${ms / 1000} s`}`);
  }
}

/**
 * Returns a `fetch` that waits for permits before each request, and pauses when the server asks.
 *
 * A request is sent once, and its response is returned even if it is a 429. If the response has `Retry-After` or
 * reports an exhausted quota, the key is blocked for that long, in every process that shares the limiter's store.
 *
 * A request whose wait would exceed `timeoutMs` rejects with `RateLimited`. One whose `signal` is aborted while it waits
 * rejects with the signal's reason. Neither is sent or takes permits.
 *
 * @param limiter - The limiter to take permits from, in this process or shared.
 * @param options - The timeout, which is required, and how requests are counted and sent.
 */
export function pacedFetch(limiter: Limiter | SharedLimiter, options: PacedFetchOptions): Fetch {
  if (countsOf(limiter) === undefined) wrongType("limiter", limiter, 'a limiter such as new Limiter("10/second") or shared(...)');
  checkPacing(options);
  const { timeoutMs, key: givenKey, cost: givenCost = 1, maxPauseMs = DEFAULT_MAX_PAUSE_MS } = options;
  // Captured now, so that the result can replace the global.
  const { fetch: send = globalThis.fetch } = options;
  const engine = load(pausePart);
  let hasWarned = false;

  /** Blocks the key if the response asks for a pause. A failure is only reported: the response must not be lost. */
  async function pause(key: KeyLike, { status, headers }: Response): Promise<void> {
    try {
      const lines: string[] = [];
      headers.forEach((value, name) => lines.push(name, value));
      const ms = engine.pauseMs(status, pack(lines), Date.now(), maxPauseMs);
      if (ms > 0) await limiter.block(key, { ms });
    } catch (error) {
      const message = `pause_failed: a server asked for a pause, but the limiter could not block its key: ${(error as Error).message}`;
      if (!hasWarned) void Promise.resolve({ code: "pause_failed", message }).then(report);
      hasWarned = true;
    }
  }

  return async (input, init) => {
    const request = isRequest(input) ? input : undefined;
    const url = new URL(request?.url ?? String(input), (globalThis as { location?: { href: string } }).location?.href);
    // A `data:` or `blob:` URL reaches no server. OpenAI's SDK fetches one to detect features.
    if (!/^https?:$/.test(url.protocol)) return send(input, init);
    const key = typeof givenKey === "function" ? await onCopy(givenKey, request ?? url, init) : (givenKey ?? hostAndPort(url));
    const cost = typeof givenCost === "function" ? await onCopy(givenCost, request ?? url, init) : givenCost;
    const signal = (init?.signal === undefined ? request?.signal : init.signal) ?? undefined;
    // `consume` would take a missing cost for 1.
    const decision = await limiter.consume(key, { cost: integer("cost", cost), timeoutMs, signal });
    if (!decision.allowed) throw new RateLimited(decision, key);
    const response = await send(input, init);
    await pause(key, response);
    return response;
  };
}

function checkPacing(options: PacedFetchOptions): void {
  checkOptions(options, "timeoutMs", "key", "cost", "maxPauseMs", "fetch");
  const { timeoutMs, key = "", cost = 1, maxPauseMs = 0, fetch } = options;
  checkWait(timeoutMs, undefined);
  if (typeof key !== "function") checkKey(readKey(key));
  if (typeof cost !== "function" && (integer("cost", cost) < 1 || cost >= 2 ** 32)) invalid("cost", cost);
  if (fetch !== undefined && typeof fetch !== "function") wrongType("fetch", fetch, "a function such as the global fetch");
  const range = `an integer from 0 to ${LONGEST_BLOCK_MS}`;
  if (!Number.isInteger(maxPauseMs)) wrongType("maxPauseMs", maxPauseMs, range);
  if (maxPauseMs < 0 || maxPauseMs > LONGEST_BLOCK_MS) {
    const details: Details = { code: "out_of_range", number: 1, field: "max_pause_ms", offset: null };
    throw Object.assign(new RangeError(`maxPauseMs is ${show(maxPauseMs)}, must be ${range}`), details);
  }
}

/** Also recognizes the requests of another realm or library. */
function isRequest(input: unknown): input is Request {
  return typeof (input as Request | undefined)?.url === "string";
}

/** Returns the default key. Python's is the same, so that both languages can share a limit. */
function hostAndPort({ hostname, port, protocol }: URL): string {
  return `${hostname}:${port || (protocol === "https:" ? 443 : 80)}`;
}

/** Calls `read` with a copy of the request, so that the original's body is still there to be sent. */
async function onCopy<T>(read: (request: Request) => T | PromiseLike<T>, input: Request | URL, init?: RequestInit): Promise<T> {
  const body = Object(init?.body);
  const isStream = "getReader" in body || Symbol.asyncIterator in body;
  const copy = new Request(isRequest(input) ? input.clone() : input, { ...init, signal: null, ...(isStream && { body: null }) });
  try {
    return await read(copy);
  } finally {
    // An unread clone would buffer the whole upload.
    if (isRequest(input)) copy.body?.cancel().catch(() => {});
  }
}
