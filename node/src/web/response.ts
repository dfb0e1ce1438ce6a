import type { Field, Refusal } from "../http.js";

/** Returns the headers of a refusal. Its body is ASCII; the length is also that of an answer to HEAD. */
export function headersOf({ contentType, body }: Refusal): Record<string, string> {
  return { "content-type": contentType, "content-length": String(body.length) };
}

/** Returns what `onDenied` has returned, if it is a response. One without a status of its own gets that of the refusal. */
export function ownRefusal(answer: unknown, { status }: Refusal): Response | undefined {
  // Not by `instanceof`: adapters replace the class.
  const response = answer as Response | undefined;
  if (typeof response?.headers?.get !== "function") return undefined;
  if (response.status !== 200 || goesOn(response)) return response;
  return new Response(response.body, { status, headers: response.headers });
}

/** Returns whether a middleware of Next lets the request go on to a page or a route. */
export function goesOn({ headers }: Response): boolean {
  return headers.has("x-middleware-next") || headers.has("x-middleware-rewrite");
}

/** Lists to which the application can have added, from another server. */
const LISTS = ["ratelimit-policy", "ratelimit"];
/** Fields that belong together. */
const OLDER = ["x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset"];

/** Returns the fields to set. What the application has passed on from another server stays, after ours. */
export function joined(headers: Headers, fields: readonly Field[]): Field[] {
  const hasOlder = fields.some(([name]) => OLDER.includes(name)) && OLDER.some((name) => headers.has(name));
  return fields.flatMap(([name, value]): Field[] => {
    if (hasOlder && OLDER.includes(name)) return [];
    const given = LISTS.includes(name) ? headers.get(name)?.trim() : undefined;
    return [[name, given ? `${value}, ${given}` : value]];
  });
}

/** Returns the response with the fields: the same one, unless its headers cannot be changed. */
export function withFields(response: Response, fields: readonly Field[]): Response {
  const all = joined(response.headers, fields);
  try {
    for (const [name, value] of all) response.headers.set(name, value);
    return response;
  } catch {
    // As fetch() and Response.redirect() return them. What only opens a connection cannot be made again.
    if (response.status < 200) return response;
    const changeable = new Response(response.body, response);
    for (const [name, value] of all) changeable.headers.set(name, value);
    return changeable;
  }
}
