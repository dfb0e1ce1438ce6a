// Tracks the permits that a request took, across nested middleware.
import type { Decision } from "../decision.js";
import type { Header } from "../http.js";
import type { Key } from "../key.js";
import { refunds, undo } from "../internal.js";
import type { RefundIf, RequestLimiter } from "./options.js";
import { isPromise, then } from "./platform.js";
import { type Warn, ignored } from "./warnings.js";

/** What a refund needs from a limit. */
interface Charged {
  readonly limiter: RequestLimiter;
  readonly refundIf: RefundIf<never, never> | undefined;
  readonly warn: Warn;
}

/** What one limit took for a request. */
export interface Charge {
  /** Referenced even if it took nothing, because its terms are freed when it is collected. */
  readonly limit: Charged;
  readonly terms: number;
  /** `null` if the response does not show the limit: it was not checked, or only as a dry run. */
  readonly decision: Decision | null;
  readonly taken: Taken | null;
}

/** What a limiter decided about a request. */
export interface Taken<R = unknown, C = unknown> {
  readonly request: R;
  readonly context: C;
  readonly key: Key;
  readonly decision: Decision;
  /** Whether the permits can still be refunded. */
  isOpen: boolean;
}

const refund = (limiter: RequestLimiter, key: Key, decision: Decision) => limiter.refund(key, decision);

/** Holds what the limits of a request took, the outermost first. */
export class Charges {
  readonly all: Charge[] = [];
  /** The response headers, as computed by the last limit that was checked. */
  fields: readonly Header[] = [];
  /** The names of headers that an outer limit set, and that must now be removed. */
  stale: readonly string[] = [];
  /** Whether the response status can trigger a refund. If so, `settle` must be called. */
  hasRefunds = false;
  /** Refunds in flight. An edge worker must await them, because sending the response cancels all its work. */
  pending: PromiseLike<unknown> | undefined;
  #isEntered = false;

  /** Returns whether this is the first call, which comes from the outermost middleware. */
  enter(): boolean {
    const isOutermost = !this.#isEntered;
    this.#isEntered = true;
    return isOutermost;
  }

  /** Replaces the headers with those computed by an inner limit, which cover all limits so far. */
  show(fields: readonly Header[]): void {
    if (this.fields.length > 0) {
      const isGone = (name: string) => !fields.some(([other]) => other === name);
      this.stale = this.fields.map(([name]) => name).filter(isGone);
    }
    this.fields = fields;
  }

  /** Rolls everything back for a denied request. A plain refund would leave out what a bucket has refilled since. */
  refund(): void {
    for (const { limit, taken } of this.all) if (taken?.isOpen) this.#refundIf(limit, taken, () => true, undo);
  }

  /**
   * Applies `refundIf` to the status of the handler's response. Later calls do nothing. The status is `undefined` if
   * the middleware cannot see the response, as in Next middleware.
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

  /**
   * Refunds the permits if `shouldRefund` agrees. An error becomes a warning, because the response is already decided.
   */
  #refundIf({ limiter, warn }: Charged, taken: Taken, shouldRefund: () => unknown, release = refund): void {
    taken.isOpen = false;
    const fail = (error: unknown) => warn("refund_failed", `permits were not given back, so the request counts: ${error}`);
    try {
      const done = then(shouldRefund(), (isRefunded) => {
        if (isRefunded === undefined) {
          warn("wrong_result", "refundIf returned nothing, so the request counts. Return true or false", "refundIf");
        }
        return isRefunded && release(limiter, taken.key, taken.decision);
      });
      if (isPromise(done)) this.pending = Promise.all([this.pending, Promise.resolve(done).catch(fail)]);
    } catch (error) {
      fail(error);
    }
  }
}

/** The property under which a request carries its charges. Every loaded copy of this code uses the same one. */
const CHARGES = Symbol.for("ratelimit-rs.charges");

/** Returns the charges of a request. */
export function chargesOf(request: object): Charges {
  const carrier = request as { [CHARGES]?: Charges };
  return (carrier[CHARGES] ??= new Charges());
}

/**
 * Returns the decisions that rate limit middleware has made for a request, outermost first.
 *
 * ```js
 * app.get("/", (request, response) => response.json({ remaining: decisions(request)[0]?.remaining }));
 * ```
 *
 * @param request - What your handler receives: the request in Express, Fastify or a `fetch` handler, or the context
 *   in Koa or Hono.
 * @returns One decision per limit that checked the request.
 */
export function decisions(request: object): Decision[] {
  // Fastify has Node's request in `raw`, Koa in `req`; Hono has the standard one in `req.raw`.
  const { raw, req } = request as { raw?: object; req?: { raw?: object } };
  return chargesOf(raw ?? req?.raw ?? req ?? request).all.flatMap(({ taken }) => taken?.decision ?? []);
}
