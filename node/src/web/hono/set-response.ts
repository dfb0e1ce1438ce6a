// Changes the response of a context. Hono's own methods copy headers from one response to the next.
import type { Context } from "hono";
import type { Header, Refusal } from "../../http.js";
import { denialHeaders, denialHeadersWithLength } from "../base/denial-headers.js";
import { copyHeaders, type HeaderCopy, responseWith } from "../standard/header-copy.js";
import { joined, removeHeaders, withHeaders } from "../standard/response.js";

/** Returns the headers of a standard denial, with those of earlier middleware. `setDenial` must follow. */
export function startDenial(context: Context, refusal: Refusal): HeaderCopy {
  // This also reaches a response that outer middleware creates in place of the denial.
  context.header("cache-control", "no-store");
  // Hono adds the headers of earlier middleware. It would turn a body into a stream, which is slow to send.
  context.res = context.body(null, { status: refusal.status as 429 });
  const headers = copyHeaders(context.res.headers);
  // If outer middleware replaces the denial, Hono copies these headers, and a length would be wrong for the new body.
  const own = context.req.method === "HEAD" ? denialHeadersWithLength(refusal) : denialHeaders(refusal);
  for (const name in own) headers.set(name, own[name] as string);
  return headers;
}

export function setDenial(context: Context, { status, body }: Refusal, headers: HeaderCopy): void {
  replaceResponse(context, responseWith(headers, status, body));
}

/** Adds headers to the response or, if there is none yet, to the one that the error handler will create. */
export function addHeaders(context: Context, fields: readonly Header[], written: readonly Header[] = []): void {
  if (!context.finalized) {
    removeHeaders(context.res.headers, written);
    for (const [name, value] of joined(context.res.headers, fields)) context.header(name, value);
    return;
  }
  replaceResponse(context, withHeaders(context.res, fields, written));
}

export function replaceResponse(context: Context, response: Response): void {
  // Otherwise Hono would copy the previous response's headers over ours.
  context.res = undefined;
  context.res = response;
}
