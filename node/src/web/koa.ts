import type { Context, Middleware } from "koa";
import type { Decision } from "../decision.js";
import { type Arguments, attach } from "./attach.js";
import { chargesOf } from "./charges.js";
import { node, setFields, settleLater } from "./node.js";
import type { LimitOptions } from "./options.js";
import type { Platform } from "./platform.js";
import { noResponse } from "./warnings.js";

export * from "./exports.js";

export interface KoaOptions extends LimitOptions<Context, undefined> {
  /** Writes the response to a refused request. Its status and fields are already set. */
  readonly onDenied?: ((context: Context, decision: Decision) => unknown) | undefined;
}

const koa: Platform<Context, undefined> = {
  hasAddress: true,
  isWorker: node.isWorker,
  method: ({ method }) => method,
  lines: ({ req }, name) => node.lines(req, name),
  // Without `maxIpsCount` Koa takes the address that the client itself can write.
  address: ({ app, ip, req }) => (app.proxy && app.maxIpsCount > 0 ? ip : node.peer(req)),
  peer: ({ req }) => node.peer(req),
  identity: ({ req }) => req,
};

/**
 * Returns a middleware that limits requests. By default the key is the address of the connection, or `ctx.ip` if the
 * application has `proxy` and `maxIpsCount`.
 *
 * ```js
 * app.use(rateLimit("100/minute"));
 * ```
 */
export function rateLimit(...given: Arguments<Context, undefined, KoaOptions>): Middleware {
  const limit = attach<Context, undefined, KoaOptions>(koa, given);
  return limit.mark<Middleware>(async function rateLimit(context, next) {
    const denial = await limit.ask(context, undefined);
    const charges = chargesOf(context.req);
    setFields(charges, context.res);
    if (denial === null) {
      settleLater(charges, context.res);
      return next().catch((error: unknown) => {
        // Koa answers an error without the fields that were set, but with those that the error has.
        const { fields } = charges;
        const given = (error as KoaError | null)?.headers;
        if (error instanceof Error) Object.assign(error, { headers: { ...Object.fromEntries(fields), ...given } });
        throw error;
      });
    }
    const { refusal, decision, onDenied } = denial;
    context.status = refusal.status;
    if (onDenied !== undefined && decision !== null) {
      await onDenied(context, decision);
      const isWritten = context.headerSent || context.respond === false;
      if (isWritten || context.body !== undefined || context.status !== refusal.status) return;
      noResponse(limit.warn, '(context) => { context.body = "slow down"; }');
    }
    context.set("content-type", refusal.contentType);
    context.body = refusal.body;
  });
}

interface KoaError extends Error {
  readonly headers?: Record<string, string>;
}
