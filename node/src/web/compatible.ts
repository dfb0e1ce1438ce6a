// Options of express-rate-limit. Those that mean the same here are accepted; for others an error names ours.
import type { FixedWindow } from "../policy.js";
import { Limiter, asWritten, mistake, show, wrongType } from "../internal.js";
import { type Addresses, addressesOf } from "./address.js";
import type { ReadKey } from "./key.js";
import type { LimitOptions, RefundIf } from "./options.js";
import { type MaybePromise, then } from "./platform.js";
import { type Warn, ignored } from "./warnings.js";

/** Options of express-rate-limit that are accepted. */
export interface CompatibleOptions<R, C> {
  /** The same as `key` with a function. */
  readonly keyGenerator?: ReadKey<R, C> | undefined;
  /** The same as `key: byIp({ ipv6Prefix })`. */
  readonly ipv6Subnet?: number | false | undefined;
  /** The same as `refundIf: (status) => status >= 400`. */
  readonly skipFailedRequests?: boolean | undefined;
  /** The same as `refundIf: (status) => status < 400`. */
  readonly skipSuccessfulRequests?: boolean | undefined;
  /** Replaces `status < 400` for these two options. */
  readonly requestWasSuccessful?: ((request: R, context: C) => MaybePromise<boolean>) | undefined;
  /** `"draft-8"` is the default here; `false` is the same as `fields: "off"`. */
  readonly standardHeaders?: "draft-8" | false | undefined;
  readonly legacyHeaders?: false | undefined;
}

/** A limit as express-rate-limit has it: the same as `fixedWindow({ limit, windowMs })`. */
export interface CompatibleLimit<R, C> {
  readonly windowMs: number;
  readonly limit: number | ((request: R, context: C) => MaybePromise<number>);
}

const ON_DENIED = "write onDenied: (…, decision) => …, which answers a refused request";
const FIELDS = 'write fields: "standard", "legacy" or "off"';
const LIMIT = 'write the limit as text, such as "100/minute"';
const ON_STORE_ERROR = 'write onStoreError: "allow", "deny" or "local" beside store';
const BY_IP = "write key: byIp({ … }), which has this option";

/** What to write in place of options that mean something else, or nothing, here. */
const INSTEAD: Readonly<Record<string, string>> = {
  handler: ON_DENIED,
  message: ON_DENIED,
  statusCode: ON_DENIED,
  errorResponseBuilder: ON_DENIED,
  onExceeded: ON_DENIED,
  identifier: 'write names: ["…"]',
  redis: 'write store: "redis://127.0.0.1:6379" and a name',
  passOnStoreError: ON_STORE_ERROR,
  skipOnError: ON_STORE_ERROR,
  requestPropertyName: "call decisions(request)",
  validate: "leave it out: options are checked once, at start",
  addHeaders: FIELDS,
  enableDraftSpec: FIELDS,
  max: LIMIT,
  limit: LIMIT,
  timeWindow: LIMIT,
  windowMs: LIMIT,
  allowList: "write skip: (request) => …",
  ban: "leave it out: a refused request takes nothing, so a client is never banned",
  cache: "write maxIdentities",
  trustedProxies: BY_IP,
  forwardingField: BY_IP,
  ipv6Prefix: BY_IP,
};

/** Returns the options with our names, or throws an error that has them. */
export function translated<R, C>(given: LimitOptions<R, C> & CompatibleOptions<R, C>, warn: Warn): LimitOptions<R, C> {
  const {
    keyGenerator, ipv6Subnet, skipFailedRequests, skipSuccessfulRequests, requestWasSuccessful, standardHeaders,
    legacyHeaders, ...rest
  } = given;
  for (const [name, value] of Object.entries(rest)) {
    const instead = INSTEAD[name];
    if (value !== undefined && instead !== undefined) mistake(name, `${name} is not an option here: ${instead}`);
  }
  // Their older styles have other names, and their X-RateLimit-Reset has another time.
  if (![undefined, false, "draft-8"].includes(standardHeaders)) wrongFields("standardHeaders", standardHeaders);
  if (![undefined, false].includes(legacyHeaders)) wrongFields("legacyHeaders", legacyHeaders);

  const options: Record<string, unknown> = rest;
  function set(theirs: string, ours: string, value: unknown): void {
    if (options[ours] === undefined) options[ours] = value;
    else if (options[ours] !== value) ignored(warn, theirs, `another option sets ${ours}. Leave one of them out`);
  }
  if (keyGenerator !== undefined) set("keyGenerator", "key", keyGenerator);
  if (ipv6Subnet !== undefined) set("ipv6Subnet", "key", bySubnet(ipv6Subnet));
  if (standardHeaders === false) set("standardHeaders", "fields", "off");

  if (requestWasSuccessful !== undefined && typeof requestWasSuccessful !== "function") {
    wrongType("requestWasSuccessful", requestWasSuccessful, "a function");
  }
  for (const [name, value] of Object.entries({ skipFailedRequests, skipSuccessfulRequests })) {
    if (value && value !== true) ignored(warn, name, `it is ${show(value)}. Write true or false`);
  }
  if (skipFailedRequests && skipSuccessfulRequests) {
    ignored(warn, "the limit", "with skipFailedRequests and skipSuccessfulRequests no request counts. Leave one out");
  }
  if (skipFailedRequests || skipSuccessfulRequests) {
    const isRefunded = (isSuccess: boolean) => (isSuccess ? skipSuccessfulRequests : skipFailedRequests) === true;
    const refundIf: RefundIf<R, C> = (status, request, context) =>
      then(requestWasSuccessful === undefined ? status < 400 : requestWasSuccessful(request, context), (isSuccess) =>
        isSuccess === undefined ? isSuccess : isRefunded(isSuccess),
      );
    set(skipFailedRequests ? "skipFailedRequests" : "skipSuccessfulRequests", "refundIf", refundIf);
  } else if (requestWasSuccessful !== undefined) {
    ignored(warn, "requestWasSuccessful", "all requests count. Write skipSuccessfulRequests: true");
  }
  return options;
}

/** Returns what finds addresses for the option `ipv6Subnet`. */
export function bySubnet(subnet: number | false): Addresses {
  const ipv6Prefix = subnet === false ? 128 : subnet;
  return asWritten({ ipv6_prefix: ["ipv6Subnet", subnet] }, () => addressesOf({ ipv6Prefix }));
}

function wrongFields(name: string, value: unknown): never {
  const is = `${name} is ${JSON.stringify(value)}, which has another format than here`;
  mistake(name, `${is}. Leave it out for the current format, or ${FIELDS}`);
}

/** Options with a limit among them. */
interface Joined {
  readonly limit?: unknown;
  readonly max?: unknown;
  readonly windowMs?: unknown;
}

/** Whether these are options with a limit among them, as express-rate-limit has it. */
export function isCompatible(limit: unknown): limit is Joined {
  const isObject = typeof limit === "object" && limit !== null && !Array.isArray(limit);
  return isObject && !("algorithm" in limit) && !("check" in limit);
}

/** Returns such options with a `limit` of ours in place of a count and a window. */
export function separated(given: Joined): { readonly limit: unknown } {
  const { windowMs, limit, max: count = limit, ...options } = given;
  if (windowMs === undefined && typeof count !== "number" && count !== undefined) return { ...options, limit: count };
  if (windowMs === undefined || count === undefined) mistake("limit", `the limit is missing: ${LIMIT}`);
  const policyOf = (limit: unknown) => ({ algorithm: "fixed_window", limit, windowMs }) as FixedWindow;
  if (typeof count !== "function") return { ...options, limit: policyOf(count) };
  new Limiter(policyOf(1)); // Throws if the window is wrong.
  const planOf = (found: unknown) => (found === Infinity ? null : typeof found === "number" ? policyOf(found) : found);
  return { ...options, limit: (request: unknown, context: unknown) => then(count(request, context), planOf) };
}
