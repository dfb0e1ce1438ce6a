// Opens limiters in the engine.
import { isManualClock } from "../time/clock.js";
import { Counts } from "./counts.js";
import { type Native, engine, platform } from "../engine/engine.js";
import {
  BLOCK_RANGE, asWritten, checkKnownOptions, checkOptions, duration, fail, integer, misuse, requireOptions, wrongType,
} from "../engine/error.js";
import { unwrapped } from "../engine/identity.js";
import { pack } from "../engine/key.js";
import type { Handle, Options } from "./options.js";
import { type Policies, adviseOneString, numbersOf, isPolicyString } from "../engine/policy.js";
import { report, flushWarnings, storeWarnings } from "../engine/warning.js";

/** Returns the addon, or throws an error that says how to get it. */
export function native(field: string, what: string, instead = ""): Native {
  const { native, advice = "which is for Node.js and Bun" } = platform;
  return native ?? fail("unsupported", field, `${what} needs the native addon, ${advice}${instead}`);
}

/** Returns whether a message may recommend the file store. */
export function hasFileStore(): boolean {
  return platform.hasFileStore === true;
}

/** Turns off the warnings about other policies under a name, which a plan function uses on purpose. */
export function expectSeveralPolicies(name: string): void {
  platform.native?.expectSeveralPolicies(name);
}

/** The call that error messages show for a limiter with a store. */
export const SHARED_CALL = 'shared("100/minute", { name: "api", store: "redis://127.0.0.1:6379" })';

/** Shows the right call for a second argument of `new Limiter` that is not an object. */
function adviseOnOptions(policies: Policies, options: unknown): string {
  if (typeof options === "string" && options.includes("://")) return `For a store write ${SHARED_CALL}`;
  return isPolicyString(options) ? adviseOneString([policies, options]) : 'Write new Limiter("100/minute")';
}

/** Opens the limiter of `new Limiter`. */
export function openLocal(policies: Policies, options: Options): Counts {
  requireOptions(options, adviseOnOptions(policies, options));
  const ofFileStore = options.path === undefined ? [] : ["name", "deadlineMs", "onStoreError"];
  const names = ["maxIdentities", "clock", "path", "maxWaiters", "lockoutMs", ...ofFileStore];
  const wantsStore = ["store", "deadlineMs", "onStoreError"].some((name) => name in options && !names.includes(name));
  checkKnownOptions(options, names, wantsStore ? `; for a store write ${SHARED_CALL}` : "");
  const { clock, path } = options;
  checkClock(clock);
  if (path === undefined) {
    const open: Open = (numbers, ...more) => engine.inMemory(numbers, ...more, clock !== undefined);
    return adopt(withCommonOptions(policies, options, open), { clock, holdMs: holdMsOf(options) });
  }
  if (clock !== undefined) misuse("clock", "clock cannot be given with path: processes that share a limit use one clock");
  for (const [field, text] of Object.entries({ path, onStoreError: options.onStoreError ?? "" })) {
    if (typeof text !== "string") wrongType(field, text, "a string");
  }
  const open: OpenStore = (...common) => native("path", "path").inFile(...common, path);
  return adopt(openStore(policies, options, open), { store: "file", holdMs: holdMsOf(options) });
}

/** Returns the deadline of a limiter that has a lockout. */
export function holdMsOf({ lockoutMs, deadlineMs = 1000 }: Options): number | undefined {
  return lockoutMs && deadlineMs;
}

/** Opens a limiter that another thread has shared. */
export function openShared(handle: Handle, options: Pick<Options, "clock">): Counts {
  const number = handle?.ratelimit;
  if (!Number.isInteger(number)) wrongType("handle", handle, "what share returned");
  checkOptions(options, "clock");
  const { clock } = options;
  checkClock(clock);
  const { openShared, listen } = native("", "share");
  const limiter = openShared(number);
  listen();
  const counts = adopt(limiter, { clock, store: engine.hasStore(limiter) ? "file" : undefined });
  counts.share(() => number);
  return counts;
}

/** Opens a limiter from its encoded policies and packed options, and returns its ID. */
export type OpenStore = (policies: Float64Array, options: Uint8Array) => number;

/** Validates the options common to all stores, opens the limiter and returns its ID. */
export function openStore(policies: Policies, options: Options & { refusalMemoryMs?: unknown }, open: OpenStore): number {
  const { name, deadlineMs, onStoreError, refusalMemoryMs } = options;
  if (typeof name !== "string") wrongType("name", name, 'a string. Write name: "api"');
  const time = (option: string, ms: unknown) => (ms === undefined ? ms : Math.min(duration(option, ms), 2 ** 52 - 1));
  const own = {
    name, on_store_error: onStoreError,
    deadline_ms: time("deadlineMs", deadlineMs), refusal_memory_ms: time("refusalMemoryMs", refusalMemoryMs),
  };
  return withCommonOptions(policies, options, (numbers, max_identities, max_waiters, lockout_ms) => {
    const all = Object.entries({ ...own, max_identities, max_waiters, lockout_ms });
    return open(numbers, pack(all.filter(([, value]) => value !== undefined).flat().map(String)));
  });
}

/** Wraps a newly opened limiter, and reports the warnings from opening it. */
export function adopt(limiter: number, traits: Counts["traits"]): Counts {
  // `checkAll` compares the clocks of its limiters.
  const counts = new Counts(limiter, traits.clock === undefined ? traits : { ...traits, clock: unwrapped(traits.clock) });
  for (const warning of storeWarnings()) report(warning);
  return counts;
}

type Optional = number | undefined;
type Open = (policies: Float64Array, ...more: [maxIdentities: Optional, maxWaiters: Optional, lockoutMs: Optional]) => number;

/** Options may be getters that throw. They are read before the engine creates the limiter, which would otherwise leak. */
function withCommonOptions(policies: Policies, { maxIdentities, maxWaiters, lockoutMs }: Options, open: Open): number {
  if (maxWaiters !== undefined && !(Number.isInteger(maxWaiters) && maxWaiters >= 0 && maxWaiters < 2 ** 32)) {
    wrongType("maxWaiters", maxWaiters, "an integer from 0 to 4294967295");
  }
  flushWarnings();
  if (maxIdentities !== undefined) integer("max_identities", maxIdentities);
  return asWritten({ ms: ["lockoutMs", lockoutMs, BLOCK_RANGE] }, () => {
    if (lockoutMs !== undefined) integer("ms", lockoutMs);
    return open(numbersOf(policies), maxIdentities, maxWaiters, lockoutMs);
  });
}

/** Throws if the option `clock` has the wrong type. */
export function checkClock(clock: unknown): void {
  const fits = clock === undefined || isManualClock(clock) || typeof clock === "function";
  if (!fits) wrongType("clock", clock, "a ManualClock or a function");
}
