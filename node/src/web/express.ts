// Express 4 and 5, and servers that call middlewares in the same way: Connect, Restify, or `node:http` itself.
import type { NextFunction, Request, RequestHandler, Response } from "express";
import { isIP } from "node:net";
import type { KeyLike } from "../key.js";
import type { SharedLimiter } from "../shared.js";
import { Addresses } from "./address.js";
import { attach } from "./attach.js";
import { chargesOf } from "./charges.js";
import { type CompatibleLimit, bySubnet, isCompatible } from "./compatible.js";
import { type ExpressOptions, decided, translate } from "./express-options.js";
import { byIp } from "./key.js";
import type { Denial } from "./limit.js";
import { errorOf, node, sendRefusal, setFields, settleLater, trustsAll, unlessAnswered } from "./node.js";
import type { Limit } from "./options.js";
import { type Platform, isPromise, then } from "./platform.js";
import { noResponse } from "./warnings.js";

export * from "./exports.js";
export type { AugmentedRequest, ExpressOptions, RateLimitInfo } from "./express-options.js";

type Count = CompatibleLimit<Request, Response>["limit"];

/** A limit and its options in one object. As in express-rate-limit, the defaults are 5 requests and a minute. */
export interface Options extends ExpressOptions {
  readonly windowMs?: number | undefined;
  readonly limit?: Count | string | undefined;
  /** An older name of `limit`. */
  readonly max?: Count | undefined;
}

export interface RateLimitRequestHandler extends RequestHandler {
  /** Gives a key its full limit again. The key of a request is `request.rateLimit.key`. */
  resetKey(key: KeyLike): Promise<void>;
}

const express: Platform<Request, Response> = {
  ...node,
  address: (request) => request.ip ?? request.socket?.remoteAddress,
  trustsAll,
  translate,
  decided,
};

/**
 * Returns a middleware that limits requests. By default the key is `request.ip`, which follows the setting
 * `trust proxy`.
 *
 * ```js
 * app.use(rateLimit("100/minute"));
 * app.post("/login", rateLimit("5/minute", { refundIf: (status) => status < 400 }), login);
 * ```
 */
export function rateLimit(
  ...[first, second]: [limit: Limit<Request, Response>, options?: ExpressOptions] | [options: Options]
): RateLimitRequestHandler {
  const limit = attach<Request, Response, ExpressOptions>(express, [withDefaults(first), second]);

  function goOn(denial: Denial<ExpressOptions> | null, request: Request, response: Response, next: NextFunction): unknown {
    if (response.headersSent) return; // Something else has answered while the key was looked for.
    const charges = chargesOf(request);
    setFields(charges, response);
    if (denial !== null) return refuse(denial, request, response, next);
    settleLater(charges, response);
    return next();
  }

  function refuse(denial: Denial<ExpressOptions>, request: Request, response: Response, next: NextFunction): unknown {
    const { refusal, decision, onDenied } = denial;
    if (decision === null || onDenied === undefined) return sendRefusal(response, refusal);
    const before = response.statusCode;
    let isPassedOn = false;
    response.statusCode = refusal.status;
    const answered = onDenied(request, response, decision, (error?: unknown) => {
      isPassedOn = true;
      if (!error) response.status(before).removeHeader("retry-after");
      next(error);
    });
    return then(answered, () => {
      // Only a warning: if the function still answers after a response of ours, that would end the process.
      unlessAnswered(response, () => isPassedOn || noResponse(limit.warn, '(request, response) => response.json("slow down")'));
    });
  }

  function rateLimit(request: Request, response: Response, next: NextFunction): void {
    const done = then(limit.ask(request, response), (denial) => goOn(denial, request, response, next));
    if (isPromise(done)) done.then(undefined, (error) => next(errorOf(error)));
  }

  rateLimit.resetKey = async (key: KeyLike) => {
    // Programs give `request.ip`, which is not the key of an IPv6 client.
    const { key: source = byIp() } = limit.options;
    const own = source instanceof Addresses && isIP(key as string) ? source.keyOf(key as string) : key;
    await Promise.all(limit.limiters().map((limiter) => (limiter as SharedLimiter).reset(own)));
  };
  return limit.mark(rateLimit);
}

export default rateLimit;

/** Adds the count or the window that express-rate-limit has by default. */
function withDefaults(given: unknown): unknown {
  if (!isCompatible(given)) return given;
  const { windowMs = 60_000, max, limit = max ?? 5 } = given;
  return ["number", "function"].includes(typeof limit) ? { ...given, windowMs, limit } : given;
}

/** Returns the key of an address, for a `keyGenerator`. As in express-rate-limit, IPv6 is cut to 56 bits by default. */
export function ipKeyGenerator(ip: string, ipv6Subnet: number | false = 56): string {
  return bySubnet(ipv6Subnet).keyOf(ip ?? "");
}
