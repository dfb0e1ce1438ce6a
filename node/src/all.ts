// Several limiters at once: all permits are taken, or none.
import { type Subject, later, poll, result, wait } from "./calls.js";
import { countsOf } from "./counts.js";
import type { Decision } from "./decision.js";
import { checkOptions, integer, mistake, wrongType } from "./error.js";
import { type KeyLike, ownKey, pack, packKey } from "./key.js";
import { Limiter } from "./limiter.js";
import { type ConsumeOptions, checkWait } from "./options.js";
import { withAll } from "./parts.js";
import type { SharedLimiter } from "./shared.js";

/** A limiter, a key and a cost, which is 1 by default. */
export type Part<L = Limiter | SharedLimiter> = readonly [limiter: L, key: KeyLike, cost?: number | undefined];

/**
 * The answer for several parts: a decision for each, or the refusal with the longest wait and the index of its part. It is
 * an object, which is always true: test `allowed`.
 */
export type Decisions =
  | { readonly allowed: true; readonly decisions: readonly Decision[]; readonly refusal: null; readonly index: null }
  | { readonly allowed: false; readonly decisions: readonly Decision[]; readonly refusal: Decision; readonly index: number };

/**
 * Checks the parts in order. If one refuses, the earlier ones get their permits back, so put the narrowest limit first.
 * The answer is a promise if one of the limiters is from `shared`.
 *
 * ```js
 * const [requests, tokens] = [new Limiter("sliding 10/minute"), new Limiter("bucket 1000/minute")];
 * const { allowed, index } = checkAll([[requests, "ada"], [tokens, "ada", 4000]]);
 * assert.deepEqual([allowed, index, requests.remaining("ada")], [false, 1, 10]);
 * ```
 */
export function checkAll(parts: readonly Part<Limiter>[]): Decisions;
export function checkAll(parts: readonly Part[]): Decisions | Promise<Decisions>;
export function checkAll(parts: readonly Part[]): Decisions | Promise<Decisions> {
  const isShared = (part: Part) => countsOf(part?.[0]) !== undefined && !(part[0] instanceof Limiter);
  if (Array.isArray(parts) && parts.some(isShared)) return checkLater(parts);
  readParts(parts).start();
  return result<Decisions>();
}

async function checkLater(parts: readonly Part[]): Promise<Decisions> {
  const all = readParts(parts);
  return later(all, () => all.start());
}

/**
 * Waits until all parts are allowed at the same time, as `consume` does for one. It holds no permits while it waits, and
 * such calls have no order among them.
 *
 * ```js
 * const [requests, tokens] = [new Limiter("sliding 10/minute"), new Limiter("bucket 60000/minute")];
 * const held = await consumeAll([[requests, "model"], [tokens, "model", 4000]], { timeoutMs: 30_000 });
 * if (held.allowed) tokens.settle("model", held.decisions[1], 512);
 * ```
 */
export async function consumeAll(parts: readonly Part[], options: Omit<ConsumeOptions, "cost">): Promise<Decisions> {
  checkOptions(options, "timeoutMs", "signal");
  const { timeoutMs, signal } = options;
  checkWait(timeoutMs, signal);
  const all = readParts(parts);
  return wait(all, signal, (elapsedMs) => all.start(elapsedMs === 0 ? timeoutMs : Math.max(1, timeoutMs - elapsedMs)));
}

function readPart(part: Part, index: number) {
  if (!Array.isArray(part)) wrongType(`parts[${index}]`, part, "[limiter, key] or [limiter, key, cost]");
  const [limiter, given, cost = 1] = part;
  const counts = countsOf(limiter) ?? wrongType(`parts[${index}][0]`, limiter, "a Limiter, or what shared(…) returns");
  const key = ownKey(given);
  return { counts, cost: integer("cost", cost), isList: Array.isArray(key), packed: packKey(key).slice() };
}

function readParts(given: readonly Part[]): Subject & { start(timeoutMs?: number): void } {
  if (!Array.isArray(given)) wrongType("parts", given, "a list such as [[limiter, key], [other, key, cost]]");
  const parts = Array.from(given, readPart);
  const all = parts.map(({ counts }) => counts);
  const [timed, ...others] = all.filter(({ traits }) => traits.clock !== undefined);
  if (others.some(({ traits }) => traits.clock !== timed?.traits.clock)) {
    mistake("clock", "the limiters have different clocks. Give the same clock to all of them");
  }
  return {
    now: () => timed?.now() ?? NaN,
    checkAlive: () => all.forEach((counts) => counts.checkAlive()),
    manualClock: others.length + 1 === all.length ? timed?.manualClock : undefined,
    hasClient: all.some(({ hasClient }) => hasClient),
    start(timeoutMs) {
      const nowMs = this.now();
      const numbers = Float64Array.from(parts.flatMap(({ counts, cost, isList }) => [counts.number, cost, Number(isList)]));
      poll(withAll().checkAll(numbers, pack(parts.map(({ packed }) => packed)), nowMs, timeoutMs), nowMs);
    },
  };
}
