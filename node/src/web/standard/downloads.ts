// Node.js cancels the unread body of a download when it collects the response that `fetch` returned, even if a copy of
// that response has taken the body over.
import { runtime } from "../base/runtime.js";

/** For each copy, the response of `fetch` behind it, or a response that may refer to one. */
const sources = /* @__PURE__ */ new WeakMap<Response, Response>();

/**
 * Keeps a download alive for as long as its copy. `original` is any response, including an earlier copy, and
 * `cachedBody` is the result of `cachedBodyOf` for it.
 */
export function keepDownloadAlive(original: Response, copy: Response, cachedBody?: unknown): void {
  // workerd, Deno and Bun have their own `fetch`, so their requests need not pay for this.
  if (runtime !== "other") return;
  if (cachedBody === undefined) {
    // Only the responses of `fetch` have a URL.
    const source = original.url ? original : sources.get(original);
    if (source !== undefined) sources.set(copy, source);
  } else if (cachedBody instanceof ReadableStream) {
    // A response of @hono/node-server refers to the one that it was built from, but does not show it.
    sources.set(copy, original);
  }
}
