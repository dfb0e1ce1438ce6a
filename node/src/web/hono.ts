import type { Context, MiddlewareHandler } from "hono";
import type { IncomingMessage } from "node:http";
import type { Decision } from "../decision.js";
import { type Arguments, attach } from "./attach.js";
import { chargesOf } from "./charges.js";
import { standard } from "./handlers.js";
import type { Denial } from "./limit.js";
import { linesOf } from "./lines.js";
import type { LimitOptions } from "./options.js";
import type { Platform } from "./platform.js";
import { headersOf, joined, customDenial } from "./response.js";
import { addressOf, runtime } from "./runtime.js";
import type { Settlement } from "./settle.js";
import { noResponse } from "./warnings.js";

export * from "./exports.js";

/** Options of the Hono middleware. */
export interface HonoOptions extends LimitOptions<Context, undefined> {
  /**
   * Returns a custom response to a denied request. The status is already set on the context, and the rate limit headers
   * are added afterwards.
   *
   * @param context - The context of the denied request.
   * @param decision - The denial.
   */
  readonly onDenied?: ((context: Context, decision: Decision) => Response | Promise<Response>) | undefined;
}

/** What the adapter for Node.js puts into `c.env`. */
interface NodeBindings {
  readonly incoming?: IncomingMessage;
}

function address({ env, req }: Context): string | undefined {
  // In Deno and Bun, `env` is the runtime's own object, or holds it as `server`.
  const given = env?.server ?? env;
  return runtime === "other" ? (given as NodeBindings)?.incoming?.socket?.remoteAddress : addressOf(req.raw, given);
}

/** A `Request` joins the values of a repeated header. On Node.js the individual values are still available. */
function lines({ env, req }: Context, name: string): readonly string[] {
  const joined = standard.lines(req.raw, name);
  const incoming = joined[0]?.includes(",") ? ((env?.server ?? env) as NodeBindings | undefined)?.incoming : undefined;
  if (incoming?.rawHeaders === undefined) return joined;
  const single = linesOf(incoming, name);
  // Another middleware may have replaced what the client sent.
  return single.join(", ").trim() === req.raw.headers.get(name)?.trim() ? single : joined;
}

const hono: Platform<Context, undefined> = {
  hasAddress: true,
  method: ({ req }) => req.method,
  lines,
  address,
  peer: address,
  identity: ({ req }) => req,
};

/**
 * Creates Hono middleware that rate-limits requests, and responds with 429 to those over the limit. The default key is
 * the client's IP address: `cf-connecting-ip` in Cloudflare Workers, or else the peer address.
 *
 * ```js
 * app.use(rateLimit("100/minute"));
 * app.post("/login", rateLimit("5/minute", { refundIf: (status) => status < 400 }), login);
 * ```
 *
 * @param given - The limit, such as `"100/minute"` or a limiter, followed by options. Alternatively, one options
 *   object that includes `limit`.
 * @throws If the limit or an option is invalid.
 */
export function rateLimit(...given: Arguments<Context, undefined, HonoOptions>): MiddlewareHandler & Settlement<Context> {
  const limit = attach<Context, undefined, HonoOptions>(hono, given);

  async function deny(context: Context, { refusal, decision, onDenied }: Denial<HonoOptions>): Promise<Response> {
    context.status(refusal.status as 429);
    if (onDenied !== undefined && decision !== null) {
      const own = customDenial(await onDenied(context, decision), refusal);
      if (own !== undefined) return own;
      noResponse(limit.warn, '(context) => context.json("slow down")');
    }
    return context.body(refusal.body, { headers: headersOf(refusal) });
  }

  return limit.mark<MiddlewareHandler>(async function rateLimit(context, next) {
    // Middleware such as `bodyLimit` replaces `req.raw`, so `req` carries the charges too.
    const charges = chargesOf(context.req, context.req.raw);
    const isOutermost = charges.enter();
    const denial = await limit.evaluate(context, undefined);
    if (denial === null) await next();
    else context.res = await deny(context, denial);
    if (!isOutermost) return;
    if (charges.hasRefunds) charges.refundByStatus(context.res.status);
    if (charges.pending !== undefined) await charges.pending;
    for (const [name, value] of joined(context.res.headers, charges.fields)) context.header(name, value);
  });
}
