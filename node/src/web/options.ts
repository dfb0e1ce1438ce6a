import type { Clock } from "../clock.js";
import type { Decision } from "../decision.js";
import type { TermsOptions } from "../http.js";
import type { Key } from "../key.js";
import type { Policy } from "../policy.js";
import type { SharedOptions } from "../shared.js";
import { checkOptions, isStore, mistake, refunds, wrongType } from "../internal.js";
import type { KeySource } from "./key.js";
import type { Policies } from "./limiters.js";
import type { MaybePromise, Platform } from "./platform.js";
import { runtime } from "./runtime.js";
import { type Warn, ignored } from "./warnings.js";

/** What a middleware needs of a limiter. A `Limiter` has it. */
export interface RequestLimiter {
  readonly policies: readonly Policy[];
  /** The name that clients see, unless the options have one. */
  readonly name?: string;
  check(key: Key, cost: number): MaybePromise<Decision>;
  refund(key: Key, decision: Decision): MaybePromise<number>;
  /** Removes all counts, for `clearLimits`. */
  clear?(): unknown;
}

/**
 * A limit: text such as `"100/minute"`, a policy or a list of them, a limiter, or a function that returns the limit of a
 * request. A request for which the function returns `null` is not limited. It can return `limiter.withLimits(…)`, so that a
 * client keeps its counts when its plan changes.
 */
export type Limit<R, C> = Policies | RequestLimiter | ((request: R, context: C) => MaybePromise<Plan<R, C>>);

/** The limit of one request. It can have options of its own, and it can be what `rateLimit` returned. */
export type Plan<R, C> =
  | Policies
  | RequestLimiter
  | (Options<R, C> & { readonly limit: Policies | RequestLimiter })
  | ((...middleware: never[]) => unknown)
  | { canActivate(context: never): unknown }
  | null
  | undefined;

/** Statuses: a function, or ranges such as `[[200, 399]]` with both ends included. */
export type RefundIf<R = unknown, C = unknown> =
  | ((status: number, request: R, context: C) => MaybePromise<boolean>)
  | readonly (readonly [number, number])[];

/** Where a limit counts, and what happens if that store fails. */
export interface StoreOptions extends Pick<SharedOptions, "deadlineMs" | "onStoreError" | "refusalMemoryMs"> {
  /** A store as for `shared`, such as `"redis://127.0.0.1:6379"`. It needs `name`. Without it this process counts. */
  readonly store?: SharedOptions["store"] | undefined;
}

/** What can be set beside a limit, whatever the framework. Functions get the framework's own arguments. */
export interface LimitOptions<R, C> extends TermsOptions, StoreOptions {
  /** `false` turns the limit off: nothing is counted, and no function of yours is called. */
  readonly enabled?: boolean | undefined;
  /** The name that clients see. In a stack its policies get numbers: `login-0`, `login-1`. */
  readonly name?: string | undefined;
  /** Where the key comes from: `byIp()`, which is the default, `byHeader(name)`, a function, or a list of these. */
  readonly key?: KeySource<R, C> | undefined;
  /** Permits that a request takes; 1 by default. A function can return 0 for a free request. */
  readonly cost?: number | ((request: R, context: C) => MaybePromise<number>) | undefined;
  /** Returns whether a request is not limited. */
  readonly skip?: ((request: R, context: C) => MaybePromise<boolean>) | undefined;
  /** Gives the permits back if the handler answers with such a status: `(status) => status < 400` counts failures. */
  readonly refundIf?: RefundIf<R, C> | undefined;
  /** Whether to count and report only: every request goes on, and no fields are sent. */
  readonly dryRun?: boolean | undefined;
  /** What happens to a request without a key: `"allow"`, or `"deny"` with status 403. By default it passes and warns. */
  readonly onMissingKey?: "allow" | "deny" | undefined;
  /** Whether to count the requests by which browsers ask for permission (CORS preflight). */
  readonly countPreflight?: boolean | undefined;
  /** Refuses a key for so long once it goes over the limit. For a limiter that is made here. */
  readonly lockoutMs?: number | undefined;
  /** How many keys a limiter that is made here can hold. */
  readonly maxIdentities?: number | undefined;
  /** The clock of a limiter that is made here. */
  readonly clock?: Clock | undefined;
}

/** Options with those that depend on the framework. */
export interface Options<R, C> extends LimitOptions<R, C> {
  readonly onDenied?: unknown;
  readonly perRoute?: boolean | undefined;
}

const OF_A_STORE = ["deadlineMs", "onStoreError", "refusalMemoryMs"] as const;
const NAMES = [
  "key", "cost", "skip", "refundIf", "dryRun", "onDenied", "onMissingKey", "countPreflight", "name", "names",
  "fields", "saturatedStatus", "lockoutMs", "maxIdentities", "clock", "enabled", "store", ...OF_A_STORE,
];

/** Throws if an option is wrong. */
export function checkLimitOptions<R, C>(options: Options<R, C>, platform: Platform<R, C>, warn: Warn): void {
  checkOptions(options, ...NAMES, ...(platform.route ? ["perRoute"] : []));
  const { cost = 1, refundIf, onMissingKey = "allow", name, names, store } = options;
  checkTypes(options, "boolean", "dryRun", "countPreflight", "enabled", "perRoute");
  checkTypes(options, "function", "skip", "onDenied");
  const isCost = typeof cost === "function" || (Number.isInteger(cost) && cost > 0 && cost < 2 ** 32);
  if (!isCost) wrongType("cost", cost, "a function or an integer from 1 to 4294967295");
  if (refundIf !== undefined && typeof refundIf !== "function") {
    const isRanges = Array.isArray(refundIf) && refundIf.every((range) => Array.isArray(range) && range.length >= 2);
    if (!isRanges) wrongType("refundIf", refundIf, "a function or a list of ranges such as [[200, 399]]");
    refunds(refundIf, 200); // Throws if a range is wrong.
  }
  if (onMissingKey !== "allow" && onMissingKey !== "deny") wrongType("onMissingKey", onMissingKey, '"allow" or "deny"');
  if (name !== undefined && names !== undefined && !("store" in options)) {
    ignored(warn, "name", "names replaces it. Leave one of them out");
  }
  if (typeof store === "object" && !isStore(store)) {
    const others = "redisThrough(…), Durable Objects, a Cluster or a function";
    wrongType("store", store, `what shared(…) takes: an address such as "redis://127.0.0.1:6379", ${others}`);
  }
  if (runtime === "workerd" && "store" in options && store === undefined) {
    warn("split_over_workers", "store is undefined, so each isolate counts for itself. Add its binding to Wrangler's file");
  }
  // `store: process.env.REDIS_URL` can be undefined, for example in development.
  for (const option of "store" in options ? [] : OF_A_STORE) {
    const advice = 'For a limiter or its views give the option to shared(…). For a text add store: "memory://"';
    if (options[option] !== undefined) mistake(option, `${option} needs store. ${advice}`);
  }
}

/** Throws if one of these options is given and has another type. */
export function checkTypes<O>(options: O, type: "boolean" | "function" | "string", ...names: (keyof O & string)[]): void {
  for (const name of names) {
    const value = options[name];
    if (value !== undefined && typeof value !== type) wrongType(name, value, type === "boolean" ? "true or false" : `a ${type}`);
  }
}

/** Returns the names of a limiter's policies; none for the usual ones. */
export function namesOf<R, C>({ policies, name: own }: RequestLimiter, { name = own, names }: LimitOptions<R, C>) {
  if (name === undefined || names !== undefined) return names;
  if (policies.length > 1) return policies.map((_, index) => `${name}-${index}`);
  return typeof name === "string" ? [name] : wrongType("name", name, "a string");
}

/** What the limits of routes take from the plugin of Fastify or the module of Nest. */
export type Defaults = StoreOptions & Pick<LimitOptions<never, never>, "enabled">;

/** The names of these options. */
export const DEFAULTS: readonly string[] = ["enabled", "store", ...OF_A_STORE];

/** Returns the options that a route takes from the application. In a store the route is also its name. */
export function inherited(defaults: Defaults, route: string): Defaults & { readonly name?: string } {
  const taken = Object.fromEntries(Object.entries(defaults).filter(([name]) => DEFAULTS.includes(name)));
  return defaults.store === undefined ? taken : { ...taken, name: route.replace(/[^ -~]+/g, encodeURIComponent) };
}
