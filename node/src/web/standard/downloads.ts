// Node.js cancels the unread body of a download when it collects the response that `fetch` returned, even if a copy of
// that response has taken the body over.

/** The response of `fetch` behind each copy. */
const downloads = /* @__PURE__ */ new WeakMap<Response, Response>();

/**
 * Keeps a download alive for as long as its copy. `original` is any response, including an earlier copy.
 *
 * Do not pass one with a cached body: reading its `url` makes @hono/node-server build a native response.
 */
export function keepDownloadAlive(original: Response, copy: Response): void {
  // Only the responses of `fetch` have a URL.
  const download = original.url ? original : downloads.get(original);
  if (download !== undefined) downloads.set(copy, download);
}
