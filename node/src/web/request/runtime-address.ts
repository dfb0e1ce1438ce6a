// Where each runtime provides the client's IP address. It never comes from a header that the client controls.

import { runtime } from "../../response/runtime.js";

/** Deno's second argument to a handler. */
interface DenoInfo {
  readonly remoteAddr?: { readonly hostname?: string };
}

/** Bun's second argument to a handler. */
interface BunServer {
  requestIP?(request: Request): { readonly address: string } | null;
}

/** Returns the client's address. `context` is the handler's second argument. */
export function addressOf(request: Request, context: unknown): string | undefined {
  switch (runtime) {
    case "workerd":
      // Cloudflare sets it, whatever the client sent.
      return request.headers.get("cf-connecting-ip") ?? undefined;
    case "deno":
      return (context as DenoInfo | undefined)?.remoteAddr?.hostname;
    case "bun":
      return (context as BunServer | undefined)?.requestIP?.(request)?.address;
    default:
      return undefined;
  }
}
