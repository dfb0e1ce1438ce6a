// Infers when the work for a closed response of Node.js has ended. After a disconnect, no event reports that.
import type { ServerResponse } from "node:http";
import type { Duplex, Writable } from "node:stream";

/** How often a closed response is examined. */
export const POLL_MS = 100;
/** A response that has started counts as ended after this time without a write. */
const MAX_IDLE_MS = 2000;
/** Any response counts as ended after this time. */
const MAX_CLOSED_MS = 300_000;

/** Times the writes to a closed response. It counts polls, so a blocked event loop does not look like an idle handler. */
export class IdleClock {
  #nowMs = 0;
  /** `undefined` until the response has started. */
  #lastWriteMs: number | undefined;
  /** What the piped streams had buffered at the last poll. */
  #bufferedLength = 0;

  noteWrite(): void {
    this.#lastWriteMs = this.#nowMs;
  }

  /** Advances by `POLL_MS`, and notes the output that does not pass through the response's `write`. */
  poll(response: ServerResponse, sources: readonly Duplex[]): void {
    if (response.headersSent && this.#lastWriteMs === undefined) this.noteWrite();
    this.#nowMs += POLL_MS;
    const length = sources.reduce((sum, source) => sum + bufferedLength(source), 0);
    if (length !== this.#bufferedLength) this.noteWrite();
    this.#bufferedLength = length;
  }

  /** Libraries such as Vercel's AI SDK stop writing at a disconnect, and never call `end`. */
  hasExpired(): boolean {
    const isIdle = this.#lastWriteMs !== undefined && this.#nowMs - this.#lastWriteMs > MAX_IDLE_MS;
    return isIdle || this.#nowMs >= MAX_CLOSED_MS;
  }
}

function bufferedLength({ readableLength = 0, writableLength = 0 }: Partial<Duplex>): number {
  return readableLength + writableLength;
}

/** Returns whether the application closed the connection, as Express does if a handler throws in mid-response. */
export function wasDestroyedByApplication(response: ServerResponse & { readonly stream?: Writable }): boolean {
  const { socket } = response;
  // The emulated sockets of Bun and Deno do not show who closed them.
  if (response.stream || !socket?.destroyed || "Bun" in globalThis || "Deno" in globalThis) return false;
  // A client can also provoke a timeout, or a `clientError` listener.
  const mayBeClient =
    socket.readableEnded || socket.errored || socket.timeout || socket.server?.listenerCount("clientError") !== 0;
  return Boolean(response.errored) || !mayBeClient;
}

/** `pipe` does not destroy its source at a disconnect. The source goes on until it ends or its buffer is full. */
export function hasStopped(source: Duplex & { readonly _readableState?: { readonly ended: boolean } }): boolean {
  if (source.destroyed) return source.closed !== false;
  if (source.writableEnded || source._readableState?.ended) return true;
  return !source.writable && source.readableLength >= source.readableHighWaterMark;
}
