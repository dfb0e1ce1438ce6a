// A copy of headers, from which a new response is built. Node's `Headers` validates each character in JavaScript, and
// @hono/node-server sends a plain object without creating one. On that server, a `Map` is therefore the cheaper copy.
import { cachedBodyOf } from "../../response/cached-body.js";

/** Its names are lowercase. */
export type HeaderCopy = Headers | Map<string, string>;

export function copyHeaders(headers: Headers): HeaderCopy {
  if (!prefersPlainHeaders()) return new Headers(headers);
  const copy = new Map<string, string>();
  for (const [name, value] of headers) copy.set(name, value);
  // Cookies are the only header whose values cannot be joined.
  return copy.has("set-cookie") ? new Headers(headers) : copy;
}

/** Returns a response that owns these headers. */
export function responseWith(headers: HeaderCopy, status: number, body: string): Response {
  if (!(headers instanceof Map)) return new Response(body, { status, headers });
  // `Object.fromEntries` is several times slower.
  const plain: Record<string, string> = {};
  for (const [name, value] of headers) plain[name] = value;
  // The server adds its default content type only to a `Headers`.
  return new Response(body, { status, headers: headers.has("content-type") ? plain : new Headers(plain) });
}

let probed: { readonly Class: typeof Response; readonly prefersPlain: boolean } | undefined;

function prefersPlainHeaders(): boolean {
  // The server replaces the class when it starts.
  if (probed?.Class !== Response) probed = { Class: Response, prefersPlain: probe() };
  return probed.prefersPlain;
}

/** Given a plain object, older versions of the server lose the headers that outer middleware adds, once it reads the body. */
function probe(): boolean {
  const response = new Response("", { headers: {} });
  if (cachedBodyOf(response) === undefined) return false;
  response.headers.set("added", "1");
  return new Response(null, response).headers.has("added") && response.clone().headers.has("added");
}
