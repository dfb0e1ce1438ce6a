// With a lockout, a request that overtakes its predecessor's refund blocks the client. So the response waits for it.
import type { ServerResponse } from "node:http";
import type { Writable } from "node:stream";
import type { Charges } from "./charges.js";

/** A longer timer would fire at once. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** Delays the response while a limit with a lockout refunds, settles or resets, at most for its store's deadline. */
export function holdForRefunds(charges: Charges, response: ServerResponse): void {
  if (charges.holdMs > 0 && charges.hold === undefined) install(charges, response);
}

function install(charges: Charges, response: ServerResponse & { readonly stream?: Writable }): void {
  let inFlight = 0;
  let release: (() => void) | undefined;

  function hold(call: Promise<unknown>): void {
    if (inFlight++ === 0) {
      // In HTTP/2 other responses share the socket. After the end, it belongs to the next request.
      const transport = response.stream ?? response.socket;
      release = transport?.cork && !response.writableEnded ? cork(transport, charges.holdMs) : undefined;
    }
    void call.then(() => --inFlight === 0 && release?.());
  }

  charges.hold = hold;
  // A rollback has already started.
  if (charges.pending !== undefined) hold(Promise.resolve(charges.pending));
  // Node.js calls this before the first write. A client can act on the headers of a stream, so `end` is too late.
  const { writeHead } = response;
  response.writeHead = ((...given: Parameters<typeof writeHead>) => {
    const result = writeHead.apply(response, given);
    const { statusCode, destroyed } = response;
    // Deferred, so that what the handler does right after sending still comes first.
    if (!destroyed) hold(Promise.resolve().then(() => charges.refundByStatus(statusCode, true)));
    return result;
  }) as typeof writeHead;
}

/**
 * Buffers a transport's writes until the returned function is called, or the timeout expires. Unlike a deferred
 * `response.end`, this changes nothing that other middleware sees, such as `headersSent`, errors and backpressure.
 */
function cork(transport: Writable, timeoutMs: number): () => void {
  const { uncork, destroy } = transport;
  const timer = setTimeout(release, Math.min(timeoutMs, MAX_TIMER_MS));
  let isReleased = false;

  function release(): void {
    if (isReleased) return;
    isReleased = true;
    clearTimeout(timer);
    Object.assign(transport, { uncork, destroy });
    for (let depth = transport.writableCorked; depth > 0; depth--) transport.uncork();
  }

  transport.cork();
  // `response.end` would uncork it completely.
  transport.uncork = () => {};
  // Express destroys the socket if a handler throws after responding, which must not lose that response.
  transport.destroy = (...given) => {
    release();
    return destroy.apply(transport, given);
  };
  return release;
}
