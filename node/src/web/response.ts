import type { Header, Refusal } from "../http.js";

/** Returns the content headers of a denial. The body is ASCII; its length is set explicitly so that HEAD gets it too. */
export function headersOf({ contentType, body }: Refusal): Record<string, string> {
  return { "content-type": contentType, "content-length": String(body.length) };
}

/** Returns the result of `onDenied` if it is a response. A status of 200 is replaced by that of the denial. */
export function customDenial(result: unknown, { status }: Refusal): Response | undefined {
  // Not `instanceof`, because adapters replace the class.
  const response = result as Response | undefined;
  if (typeof response?.headers?.get !== "function") return undefined;
  if (response.status !== 200 || continuesToRoute(response)) return response;
  return new Response(response.body, { status, headers: response.headers });
}

/** Returns whether a Next middleware response lets the request continue to a page or a route. */
export function continuesToRoute({ headers }: Response): boolean {
  return headers.has("x-middleware-next") || headers.has("x-middleware-rewrite");
}

/** List headers that the application may have forwarded from an upstream server. */
const LISTS = ["ratelimit-policy", "ratelimit"];
/** The legacy headers, which only make sense as a set. */
const LEGACY = ["x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset"];

/**
 * Returns the headers to set. Items forwarded from an upstream server are kept, after ours. A `Retry-After` from
 * `onDenied` replaces ours.
 */
export function joined(headers: Headers, fields: readonly Header[]): Header[] {
  const hasLegacy = fields.some(([name]) => LEGACY.includes(name)) && LEGACY.some((name) => headers.has(name));
  return fields.flatMap(([name, value]): Header[] => {
    if (hasLegacy && LEGACY.includes(name)) return [];
    if (name === "retry-after" && headers.has(name)) return [];
    const given = LISTS.includes(name) ? headers.get(name)?.trim() : undefined;
    return [[name, given ? `${value}, ${given}` : value]];
  });
}

/** Adds the headers to a response, copying it if its headers are immutable. */
export function withHeaders(response: Response, fields: readonly Header[]): Response {
  const all = joined(response.headers, fields);
  try {
    for (const [name, value] of all) response.headers.set(name, value);
    return response;
  } catch {
    // Responses from fetch() and Response.redirect() are immutable. A protocol upgrade cannot be copied.
    if (response.status < 200) return response;
    const changeable = new Response(response.body, response);
    for (const [name, value] of all) changeable.headers.set(name, value);
    return changeable;
  }
}
