// Apart from `node.ts`, because Hono needs it too and must load in runtimes without the modules of Node.js.
import type { IncomingMessage } from "node:http";

const NONE: readonly string[] = [];

/** Returns the lines of a header. `headers` joins them, and keeps only the first of some. */
export function linesOf(request: IncomingMessage, name: string): readonly string[] {
  const joined = request.headers[name];
  if (joined === undefined) return NONE;
  const { rawHeaders } = request;
  const lines = rawHeaders.filter((_, index) => index % 2 === 1 && rawHeaders[index - 1]?.toLowerCase() === name);
  // A middleware can have replaced what the client sent. A request that was made by hand has no lines at all.
  const isAsSent = joined === lines[0] || joined === lines.join(name === "cookie" ? "; " : ", ");
  return isAsSent && lines.length > 0 ? lines : [joined].flat().map(String);
}
