// The options of express-rate-limit that need Express's response object.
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

/** The value of `request.rateLimit`: the decision of the last limit that checked the request. */
export interface RateLimitInfo {
  /** The limit, or bucket capacity, of the deciding policy. */
  readonly limit: number;
  /** The permits in use. A denied request takes none, so this never exceeds `limit`. */
  readonly used: number;
  /** The permits left after this request. */
  readonly remaining: number;
  /** When `remaining` next increases or, for a denied request, when a retry would be allowed. */
  readonly resetTime: Date;
  /** The key that was checked. Pass it to `resetKey` to reset this client. */
  readonly key: Key;
}

/** An Express request that has passed through `rateLimit`. */
export type AugmentedRequest = Request & {
  /** The decision of the last limit that checked the request. */
  readonly rateLimit: RateLimitInfo;
};

/** The last argument of `handler`: the settings in effect for the denied request. */
export interface OptionsUsed {
  /** The status of the denial. */
  readonly statusCode: number;
  /** The `message` option, or its default. */
  readonly message: any;
  /** The limit of the policy that denied the request. */
  readonly limit: number;
  /** An alias of `limit`. */
  readonly max: number;
  /** That policy's window in milliseconds. For a token bucket, it is the time to refill from empty. */
  readonly windowMs: number;
}

/** Options of the Express middleware, including those of express-rate-limit. */
export interface ExpressOptions
  extends LimitOptions<Request, Response>, Omit<CompatibleOptions<Request, Response>, "standardHeaders" | "legacyHeaders"> {
  /**
   * Writes a custom response to a denied request. The status and the rate limit headers are already set.
   *
   * @param request - The denied request.
   * @param response - The response to write.
   * @param decision - The denial.
   * @param next - Lets the request through anyway, or passes an error to Express.
   */
  readonly onDenied?: ((request: Request, response: Response, decision: Decision, next: NextFunction) => unknown) | undefined;
  /**
   * Writes a custom response to a denied request, with the signature of express-rate-limit.
   *
   * @param request - The denied request.
   * @param response - The response to write.
   * @param next - Lets the request through anyway, or passes an error to Express.
   * @param options - The status, message and limit in effect.
   */
  readonly handler?: ((request: Request, response: Response, next: NextFunction, options: OptionsUsed) => unknown) | undefined;
  /** The body of a denial: a string, an object to send as JSON, or a function that returns either. */
  readonly message?: string | object | ((request: Request, response: Response) => unknown) | undefined;
  /** The status of a denial, from 200 to 599. Defaults to 429. */
  readonly statusCode?: number | undefined;
  /**
   * Which IETF draft the `RateLimit` headers follow. `true` means `"draft-6"`, and `false` omits them. Defaults to
   * `"draft-8"`.
   */
  readonly standardHeaders?: boolean | "draft-6" | "draft-7" | "draft-8" | undefined;
  /** Adds `X-RateLimit-Limit`, `-Remaining` and `-Reset`, the last as a Unix time in seconds. Defaults to `false`. */
  readonly legacyHeaders?: boolean | undefined;
  /** The request property that receives the `RateLimitInfo`. Defaults to `"rateLimit"`. */
  readonly requestPropertyName?: string | undefined;
  /** The name shown in the `RateLimit` headers. An alias of `name`. */
  readonly identifier?: string | undefined;
  /** Accepted for compatibility with express-rate-limit, and ignored. */
  readonly validate?: boolean | Readonly<Record<string, boolean>> | undefined;
}

const MESSAGE = "Too many requests, please try again later.";
const OLDER_DRAFTS: readonly unknown[] = [true, "draft-6", "draft-7"];

/** Splits the options into those common to all frameworks and those that `decided` reads. */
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
  if ((handler ?? message ?? statusCode) !== undefined) rest.onDenied ??= onDeniedOf(given);
  const hasOurHeaders = standardHeaders === undefined || standardHeaders === "draft-8";
  const own = { standardHeaders: rest.fields === undefined ? standardHeaders : undefined, legacyHeaders, requestPropertyName };
  return [hasOurHeaders ? rest : { ...rest, standardHeaders: false }, own];
}

/** The window of the policy that denied, for `handler`. */
const windows = new WeakMap<Decision, number>();

/** Builds `onDenied` from `handler`, `message` and `statusCode`. */
function onDeniedOf(options: ExpressOptions): ExpressOptions["onDenied"] {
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

/** Sets `request.rateLimit`, and the headers of older drafts. */
export function decided(taken: Taken<Request, Response>, policy: Policy, options: ExpressOptions): void {
  const { request, context: response, key, decision } = taken;
  const { standardHeaders, legacyHeaders, requestPropertyName = "rateLimit", dryRun, onDenied } = options;
  const { limit, remaining } = decision;
  const waitMs = decision.retryAfterMs || decision.resetAfterMs;
  const resetAtMs = decision.atMs + waitMs;
  const properties = request as unknown as Record<string, RateLimitInfo>;
  // A dry run must not overwrite the information of an enforced limit.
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
