// The options of express-rate-limit that need the response of Express.
import type { NextFunction, Request, Response } from "express";
import type { Decision } from "../decision.js";
import type { Key } from "../key.js";
import type { Policy } from "../policy.js";
import { wrongType } from "../internal.js";
import type { Taken } from "./charges.js";
import type { CompatibleOptions } from "./compatible.js";
import { type LimitOptions, checkTypes } from "./options.js";
import { then } from "./platform.js";
import { type Warn, ignored } from "./warnings.js";

/** What `request.rateLimit` has: the decision of the last limit that was asked. */
export interface RateLimitInfo {
  readonly limit: number;
  /** Permits that are taken. A refused request takes none, so it is never above `limit`. */
  readonly used: number;
  readonly remaining: number;
  readonly resetTime: Date;
  readonly key: Key;
}

/** A request after a limit. */
export type AugmentedRequest = Request & { readonly rateLimit: RateLimitInfo };

/** What `handler` gets as its last argument. */
export interface OptionsUsed {
  readonly statusCode: number;
  readonly message: any;
  readonly limit: number;
  readonly max: number;
  readonly windowMs: number;
}

export interface ExpressOptions
  extends LimitOptions<Request, Response>, Omit<CompatibleOptions<Request, Response>, "standardHeaders" | "legacyHeaders"> {
  /** Writes the response to a refused request. Its status and fields are already set. */
  readonly onDenied?: ((request: Request, response: Response, decision: Decision, next: NextFunction) => unknown) | undefined;
  /** The same as `onDenied`, with the arguments of express-rate-limit. */
  readonly handler?: ((request: Request, response: Response, next: NextFunction, options: OptionsUsed) => unknown) | undefined;
  /** The body of a refusal: text, JSON, or a function that returns it. */
  readonly message?: string | object | ((request: Request, response: Response) => unknown) | undefined;
  /** The status of a refusal. */
  readonly statusCode?: number | undefined;
  /** The draft whose fields are sent; `"draft-8"` by default. `true` is `"draft-6"`. */
  readonly standardHeaders?: boolean | "draft-6" | "draft-7" | "draft-8" | undefined;
  /** Adds `X-RateLimit-Limit`, `-Remaining` and `-Reset`, which is a Unix time in seconds. */
  readonly legacyHeaders?: boolean | undefined;
  /** The property of the request that has the decision; `rateLimit` by default. */
  readonly requestPropertyName?: string | undefined;
  /** The same as `name`. */
  readonly identifier?: string | undefined;
  /** Chooses the checks of express-rate-limit, so it changes nothing here. */
  readonly validate?: boolean | Readonly<Record<string, boolean>> | undefined;
}

const MESSAGE = "Too many requests, please try again later.";
const OLDER_DRAFTS: readonly unknown[] = [true, "draft-6", "draft-7"];

/** Returns the options that all frameworks have, and those that `decided` reads. */
export function translate(given: ExpressOptions, warn: Warn): [common: ExpressOptions, own: ExpressOptions] {
  const {
    handler, message, statusCode, standardHeaders, legacyHeaders, requestPropertyName, identifier, validate: _, ...rest
  } = given;
  checkTypes(given, "function", "handler");
  checkTypes(given, "boolean", "legacyHeaders");
  checkTypes(given, "string", "requestPropertyName", "identifier");
  if (statusCode !== undefined && !(Number.isInteger(statusCode) && statusCode >= 200 && statusCode <= 599)) {
    wrongType("statusCode", statusCode, "an integer from 200 to 599");
  }
  if (![undefined, false, "draft-8", ...OLDER_DRAFTS].includes(standardHeaders)) {
    wrongType("standardHeaders", standardHeaders, 'true, false, "draft-6", "draft-7" or "draft-8"');
  }
  for (const [name, value] of Object.entries({ handler, message, statusCode })) {
    if (value !== undefined && rest.onDenied !== undefined) ignored(warn, name, "onDenied answers. Leave one of them out");
  }
  if (identifier !== undefined && rest.name !== undefined) ignored(warn, "identifier", "name replaces it. Leave one out");
  if (identifier !== undefined) rest.name ??= identifier;
  if ((handler ?? message ?? statusCode) !== undefined) rest.onDenied ??= answering(given);
  const hasOurFields = standardHeaders === undefined || standardHeaders === "draft-8";
  const own = { standardHeaders: rest.fields === undefined ? standardHeaders : undefined, legacyHeaders, requestPropertyName };
  return [hasOurFields ? rest : { ...rest, standardHeaders: false }, own];
}

/** The window of the policy that has refused, for `handler`. */
const windows = new WeakMap<Decision, number>();

/** Makes `onDenied` from `handler`, `message` and `statusCode`. */
function answering(options: ExpressOptions): ExpressOptions["onDenied"] {
  const { handler, message = MESSAGE } = options;
  return (request, response, decision, next) => {
    const { limit } = decision;
    const statusCode = (response.statusCode = options.statusCode ?? response.statusCode);
    if (handler === undefined) {
      const body: unknown = typeof message === "function" ? message(request, response) : message;
      return then(body, (body) => response.headersSent || response.send(body));
    }
    const windowMs = windows.get(decision) as number;
    return handler(request, response, next, { ...options, statusCode, message, limit, max: limit, windowMs });
  };
}

/** Sets `request.rateLimit`, and the fields of older drafts. */
export function decided(taken: Taken<Request, Response>, policy: Policy, options: ExpressOptions): void {
  const { request, context: response, key, decision } = taken;
  const { standardHeaders, legacyHeaders, requestPropertyName = "rateLimit", dryRun, onDenied } = options;
  const { limit, remaining } = decision;
  const waitMs = decision.retryAfterMs || decision.resetAfterMs;
  const resetAtMs = decision.atMs + waitMs;
  const properties = request as unknown as Record<string, RateLimitInfo>;
  // A limit on trial must not hide the one that is in force.
  if (dryRun && requestPropertyName in request) return;
  properties[requestPropertyName] = { limit, used: limit - remaining, remaining, resetTime: new Date(resetAtMs), key };
  if (!decision.allowed && onDenied !== undefined) windows.set(decision, windowOf(policy));
  if (!(legacyHeaders || standardHeaders) || dryRun || response.headersSent) return;

  if (legacyHeaders) setCounts(response, "x-ratelimit", decision, Math.ceil(resetAtMs / 1000));
  if (!OLDER_DRAFTS.includes(standardHeaders)) return;
  const reset = Math.ceil(waitMs / 1000);
  response.setHeader("ratelimit-policy", `${limit};w=${Math.ceil(windowOf(policy) / 1000)}`);
  if (standardHeaders === "draft-7") response.setHeader("ratelimit", `limit=${limit}, remaining=${remaining}, reset=${reset}`);
  else setCounts(response, "ratelimit", decision, reset);
}

function setCounts(response: Response, prefix: string, { limit, remaining }: Decision, reset: number): void {
  response.setHeader(`${prefix}-limit`, String(limit));
  response.setHeader(`${prefix}-remaining`, String(remaining));
  response.setHeader(`${prefix}-reset`, String(reset));
}

/** Returns the window in milliseconds; for a bucket the time from empty to full. */
function windowOf(policy: Policy): number {
  return "windowMs" in policy ? policy.windowMs : Math.ceil((policy.capacity * policy.refillPeriodMs) / policy.refill);
}
