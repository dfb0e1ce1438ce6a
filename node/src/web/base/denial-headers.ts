import type { Refusal } from "../../http.js";

/** Returns the headers that go with the default body of a denial. A shared cache must not replay it to other clients. */
export function denialHeaders({ contentType }: Refusal): Record<string, string> {
  return { "content-type": contentType, "cache-control": "no-store" };
}

/** Adds the length, so that HEAD gets it too. The body is ASCII, so its length is the byte count. */
export function denialHeadersWithLength(refusal: Refusal): Record<string, string> {
  const headers = denialHeaders(refusal);
  headers["content-length"] = String(refusal.body.length);
  return headers;
}
