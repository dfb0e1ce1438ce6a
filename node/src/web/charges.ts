// What the limits of one request took, between nested middlewares.
import type { Decision } from "../decision.js";
import type { Field } from "../http.js";
import type { Key } from "../key.js";
import { refunds, undo } from "../internal.js";
import type { RefundIf, RequestLimiter } from "./options.js";
import { isPromise, then } from "./platform.js";
import { type Warn, ignored } from "./warnings.js";

/** What a refund needs of a limit. */
interface Charged {
  readonly limiter: RequestLimiter;
  readonly refundIf: RefundIf<never, never> | undefined;
  readonly warn: Warn;
}

/** What one limit took for a request. */
export interface Charge {
  /** Referenced also if it took nothing, because its terms are freed with it. */
  readonly limit: Charged;
  readonly terms: number;
  /** `null` if the response does not show the limit: it was not asked, or only in a dry run. */
  readonly decision: Decision | null;
  readonly taken: Taken | null;
}

/** What a limiter decided about a request. */
export interface Taken<R = unknown, C = unknown> {
  readonly request: R;
  readonly context: C;
  readonly key: Key;
  readonly decision: Decision;
  /** Whether the permits can still be given back. */
  isOpen: boolean;
}

const refund = (limiter: RequestLimiter, key: Key, decision: Decision) => limiter.refund(key, decision);

/** Holds what the limits of a request took, the outermost first. */
export class Charges {
  readonly all: Charge[] = [];
  /** The fields of the response, as the last limit that was asked has them. */
  fields: readonly Field[] = [];
  /** The names of fields that an outer limit had, and the response must not have any more. */
  stale: readonly string[] = [];
  /** Whether the status of the response can give permits back: then `settle` has to be called. */
  hasRefunds = false;
  /** Refunds that have not ended. A worker has to wait for them, because it ends all work with its response. */
  pending: PromiseLike<unknown> | undefined;
  #isEntered = false;

  /** Returns whether this is the first call: that of the outermost middleware. */
  enter(): boolean {
    const isOutermost = !this.#isEntered;
    this.#isEntered = true;
    return isOutermost;
  }

  /** Takes the fields of a further limit, which are for all limits. */
  show(fields: readonly Field[]): void {
    if (this.fields.length > 0) {
      const isGone = (name: string) => !fields.some(([other]) => other === name);
      this.stale = this.fields.map(([name]) => name).filter(isGone);
    }
    this.fields = fields;
  }

  /** Gives everything back, for a request that is refused. A refund would leave out what a bucket has refilled since. */
  refund(): void {
    for (const { limit, taken } of this.all) if (taken?.isOpen) this.#refundIf(limit, taken, () => true, undo);
  }

  /**
   * Gives back what the status of the handler's response says. Later calls do nothing. The status is `undefined` if the
   * response is made out of sight, as after a middleware of Next.
   */
  settle(status: number | undefined): void {
    for (const { limit, taken } of this.all) {
      const { refundIf, warn } = limit;
      if (!taken?.isOpen || refundIf === undefined) continue;
      if (status === undefined) ignored(warn, "refundIf", "this limit does not see the response. Limit the route's handler");
      else if (typeof refundIf !== "function") this.#refundIf(limit, taken, () => refunds(refundIf, status));
      else this.#refundIf(limit, taken, () => refundIf(status, taken.request as never, taken.context as never));
    }
  }

  /** Gives permits back if `ask` says so. An error is a warning, because the response is decided already. */
  #refundIf({ limiter, warn }: Charged, taken: Taken, ask: () => unknown, giveBack = refund): void {
    taken.isOpen = false;
    const fail = (error: unknown) => warn("refund_failed", `permits were not given back, so the request counts: ${error}`);
    try {
      const done = then(ask(), (isRefunded) => {
        if (isRefunded === undefined) {
          warn("wrong_result", "refundIf returned nothing, so the request counts. Return true or false", "refundIf");
        }
        return isRefunded && giveBack(limiter, taken.key, taken.decision);
      });
      if (isPromise(done)) this.pending = Promise.all([this.pending, Promise.resolve(done).catch(fail)]);
    } catch (error) {
      fail(error);
    }
  }
}

/** Where a request carries its charges. Every copy of this code uses the same place. */
const CHARGES = Symbol.for("ratelimit-rs.charges");

/** Returns the charges of a request. */
export function chargesOf(request: object): Charges {
  const carrier = request as { [CHARGES]?: Charges };
  return (carrier[CHARGES] ??= new Charges());
}

/**
 * Returns what the limits of a request have decided, the outermost first. Give it what the handler gets: the request of
 * Express, Fastify or a `fetch` handler, or the context of Koa or Hono.
 *
 * ```js
 * app.get("/", (request, response) => response.json({ remaining: decisions(request)[0]?.remaining }));
 * ```
 */
export function decisions(request: object): Decision[] {
  // Fastify has Node's request in `raw`, Koa in `req`; Hono has the standard one in `req.raw`.
  const { raw, req } = request as { raw?: object; req?: { raw?: object } };
  return chargesOf(raw ?? req?.raw ?? req ?? request).all.flatMap(({ taken }) => taken?.decision ?? []);
}
