// Checks across several limiters: either all permits are taken, or none.
import allPart from "../../dist/all.wasm";
import waitingPart from "../../dist/waiting.wasm";
import { type CallTarget, callAsync, poll, result, wait } from "../time/calls.js";
import { countsOf } from "./counts.js";
import type { Decision } from "../engine/decision.js";
import { checkOptions, integer, misuse, wrongType, requireOptions } from "../engine/error.js";
import { type Held, type PackedPart, hold } from "./held-permits.js";
import { type KeyLike, ownKey, packBytes, packKey } from "../engine/key.js";
import { Limiter } from "./limiter.js";
import { type ConsumeOptions, checkWait } from "./options.js";
import { load } from "../engine/parts.js";
import type { SharedLimiter } from "../stores/shared.js";

/**
 * One entry of `checkAll` or `consumeAll`: a limiter, a key and a cost in permits, which defaults to 1.
 *
 * @typeParam L - The type of the limiter.
 */
export type Part<L = Limiter | SharedLimiter> = readonly [limiter: L, key: KeyLike, cost?: number | undefined];

/**
 * The result of `checkAll` or `consumeAll`: a decision for each part if all were allowed, otherwise the denial with the
 * longest wait. The object is always truthy, so test `allowed`.
 */
export type Decisions =
  | {
      /** Every part was allowed, and its permits were taken. */
      readonly allowed: true;
      /** One decision per part, in the order of the parts. */
      readonly decisions: readonly Decision[];
      /** Always `null` when allowed. */
      readonly refusal: null;
      /** Always `null` when allowed. */
      readonly index: null;
    }
  | {
      /** A part was denied, and permits taken for the others were rolled back. */
      readonly allowed: false;
      /** Empty when denied. */
      readonly decisions: readonly Decision[];
      /** The denial with the longest wait. */
      readonly refusal: Decision;
      /** The index of the part that `refusal` belongs to. */
      readonly index: number;
    };

/**
 * Takes permits from several in-process limiters, or from none of them.
 *
 * The parts are checked in order. If one is denied, the earlier ones are rolled back, so put the strictest limit first.
 *
 * ```js
 * const [requests, tokens] = [new Limiter("sliding 10/minute"), new Limiter("bucket 1000/minute")];
 * const { allowed, index } = checkAll([[requests, "ada"], [tokens, "ada", 4000]]);
 * assert.deepEqual([allowed, index, requests.remaining("ada")], [false, 1, 10]);
 * ```
 *
 * @param parts - The checks, each as `[limiter, key]` or `[limiter, key, cost]`.
 * @returns A decision for each part, or the denial with the longest wait.
 * @throws `TypeError` or `RangeError` if a part is invalid, or two parts have the same counters and key.
 */
export function checkAll(parts: readonly Part<Limiter>[]): Held<number>;
/**
 * Takes permits from several limiters, including shared ones, or from none of them.
 *
 * The parts are checked in order. If one is denied, the earlier ones are rolled back, so put the strictest limit first.
 * This is not atomic: a concurrent call can be denied permits that are rolled back a moment later. Limiters that have
 * a `clock` must have the same one.
 *
 * Suppose that a call takes a user's last permit, and the team's limit then denies it. Until the rollback, another
 * check of that user is denied too. In the same process that has no lasting effect: a waiting call does not give up
 * because of such permits, and a check that they deny starts its lockout only if they stay taken. With a network store,
 * that check waits for the outcome, at most until its own deadline. The same applies to the permits of a cancelled call
 * that the store had already granted.
 *
 * There are two exceptions. A denial by `Limiter.check` always starts its lockout. Other processes do not know that a
 * rollback is coming, so there the permits can end a wait or start a lockout.
 *
 * @param parts - The checks, each as `[limiter, key]` or `[limiter, key, cost]`.
 * @returns A decision for each part, or the denial with the longest wait. It is a promise if any limiter comes from
 *   `shared`.
 */
export function checkAll(parts: readonly Part[]): Held | Promise<Held>;
export function checkAll(parts: readonly Part[]): Held | Promise<Held> {
  if (hasShared(parts)) return checkAsync(parts);
  const all = readParts(parts);
  all.start();
  return hold(result(), all.parts, false);
}

async function checkAsync(parts: readonly Part[]): Promise<Held> {
  const all = readParts(parts);
  return hold(await callAsync(all, () => all.start()), all.parts, true);
}

function hasShared(parts: readonly Part[]): boolean {
  return Array.isArray(parts) && parts.some((part) => countsOf(part?.[0]) !== undefined && !(part[0] instanceof Limiter));
}

/**
 * Waits until every part can be allowed at the same time, then takes all their permits.
 *
 * No permits are held while waiting. Later calls of this process for the same keys cannot starve this one.
 *
 * The call waits in the queue of the part that denied it, and then tries the other parts again. Each attempt counts in
 * `stats`. The timeout works like that of `consume`.
 *
 * Within one process, calls cannot deadlock, in whatever order they name their parts. A call that waits for one user's
 * limit does not hold up other users who share another of its parts. A call can still starve if checks keep draining
 * its keys, or if each of two keys is drained by calls that do not need the other. There is no order between processes,
 * so small calls of other processes can starve a large one.
 *
 * ```js
 * const [requests, tokens] = [new Limiter("sliding 10/minute"), new Limiter("bucket 60000/minute")];
 * const held = await consumeAll([[requests, "model"], [tokens, "model", 4000]], { timeoutMs: 30_000 });
 * if (held.allowed) await held.settle(tokens, 512); // The actual cost. If the work was not done: held.cancel()
 * ```
 *
 * @param parts - The checks, each as `[limiter, key]` or `[limiter, key, cost]`.
 * @param options - The timeout in milliseconds, and an optional abort signal.
 * @returns A decision for each part, or a denial if the permits are not available within `timeoutMs`.
 */
export async function consumeAll(parts: readonly Part[], options: Omit<ConsumeOptions, "cost">): Promise<Held> {
  requireOptions(options, "Write consumeAll(parts, { timeoutMs: 1000 })");
  checkOptions(options, "timeoutMs", "signal");
  const { timeoutMs, signal } = options;
  checkWait(timeoutMs, signal);
  const [all, isAsync] = [readParts(parts), hasShared(parts)];
  const start = (elapsedMs: number) => all.start(elapsedMs === 0 ? timeoutMs : Math.max(1, timeoutMs - elapsedMs));
  return hold(await wait(all, signal, start), all.parts, isAsync);
}

function readPart(part: Part, index: number) {
  if (!Array.isArray(part)) wrongType(`parts[${index}]`, part, "[limiter, key] or [limiter, key, cost]");
  const [limiter, given, cost = 1] = part;
  const counts = countsOf(limiter) ?? wrongType(`parts[${index}][0]`, limiter, "a Limiter, or what shared(…) returns");
  const key = ownKey(given);
  return { counts, cost: integer("cost", cost), isList: Array.isArray(key), packed: packKey(key).slice() };
}

function readParts(given: readonly Part[]): CallTarget & { readonly parts: PackedPart[]; start(timeoutMs?: number): void } {
  if (!Array.isArray(given)) wrongType("parts", given, "a list such as [[limiter, key], [other, key, cost]]");
  // Unlike `map` alone, this visits holes. `Array.from` would take longer than a check.
  const parts = [...given].map(readPart);
  const all = parts.map(({ counts }) => counts);
  const [timed, ...others] = all.filter(({ clock }) => clock !== undefined);
  if (others.some(({ clock }) => clock !== timed?.clock)) {
    misuse("clock", "the limiters have different clocks. Give the same clock to all of them");
  }
  return {
    parts,
    now: () => timed?.now() ?? NaN,
    checkAlive: () => all.forEach((counts) => counts.checkAlive()),
    manualClock: others.length + 1 === all.length ? timed?.manualClock : undefined,
    hasClient: all.some(({ hasClient }) => hasClient),
    hasQueue: all.some(({ hasQueue }) => hasQueue),
    start(timeoutMs) {
      const nowMs = this.now();
      const numbers: number[] = [];
      for (const { counts, cost, isList } of parts) numbers.push(counts.active, cost, Number(isList));
      const keys = parts.map(({ packed }) => packed);
      load(waitingPart);
      // Both buffers are shared, so they are filled last: a user's clock may itself call a limiter.
      poll(load(allPart).checkAll(packNumbers(numbers), packBytes(keys), nowMs, timeoutMs), nowMs);
    },
  };
}

let lastNumbers: Float64Array | undefined;

/** The result is valid until the next call. For each new array, the addon would make V8 allocate a buffer. */
function packNumbers(numbers: readonly number[]): Float64Array {
  if (lastNumbers?.length !== numbers.length) lastNumbers = new Float64Array(numbers.length);
  lastNumbers.set(numbers);
  return lastNumbers;
}
