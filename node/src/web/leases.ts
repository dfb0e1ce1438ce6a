// Holds a request's place in a concurrency limit until its handler and its Node.js response have both ended.
import type { ServerResponse } from "node:http";
import type { Server, Socket } from "node:net";
import type { Duplex, Writable } from "node:stream";
import timers from "node:timers/promises";
import type { RequestLease } from "../concurrency/gate.js";
import type { Charges } from "./charges.js";
import { holdUntil, transportOf, uncorkFully } from "./hold-response.js";

/** How long a place is held after a disconnect, if nothing shows that the handler has ended. */
const MAX_ORPHAN_MS = 300_000;
/** After a disconnect, a response that has started counts as ended after this time without a write. */
const MAX_IDLE_MS = 2000;
/** No event reports that a piped stream has stalled. */
const POLL_MS = 100;
/** A response with more than this left to send keeps its place while the client downloads it. */
const MAX_HELD_BYTES = 2 ** 20;

/** Captured, because a response must not hang in a test with fake timers. */
const nextTurn = timers.setImmediate;

const WATCH = Symbol.for("ratelimit-rs.watch");
type Watched = ServerResponse & { [WATCH]?: Watch; readonly stream?: Writable };
type FastifyReply = { send(...payload: never[]): unknown };

/** Takes over the lease, if the limit that was just checked has granted one. */
export function releaseLater(charges: Charges, response: Watched, reply?: FastifyReply): void {
  const granted = charges.leases?.pop();
  if (granted === undefined) return;
  response[WATCH] ??= new Watch(response, reply);
  response[WATCH].add(granted);
}

/** The status that logs show for a dropped request, as in nginx. */
export const CLIENT_CLOSED = 499;

/**
 * Frees the places of a request whose client has left before its handler. If it returns true, the handler must not run:
 * it would have no place, and could wait for a `close` event that has already fired. A dry run drops nothing.
 */
export function dropIfDisconnected(charges: Charges, response: Watched): boolean {
  const watch = response[WATCH];
  if (watch === undefined) return false;
  const socket: (Socket & { server?: Server }) | undefined = response.req?.socket;
  // An adapter's mock socket has no server, and reading the request's body can destroy it.
  const hasLeft = response.stream?.destroyed ?? (socket?.server && socket.destroyed);
  if (!hasLeft || !charges.all.some(({ limit }) => limit.gate && !limit.isDryRun)) return false;
  watch.end();
  return true;
}

/** Returns `undefined` unless the request has taken a place. */
export function watchOf(response: Watched): Watch | undefined {
  return response[WATCH];
}

/** Follows a response, and releases its request's leases. */
export class Watch {
  readonly #response: Watched;
  readonly #leases: RequestLease[] = [];
  readonly #sources: Duplex[] = [];
  readonly #holdListeners: (() => void)[] = [];
  #handlers = 0;
  #isClosed = false;
  /** Whether the application is known to have nothing more to write, apart from its piped streams. */
  #isWritten: boolean;
  /** Whether the release is still to be awaited before the last byte. */
  #holdsLastByte = false;
  #writtenBytes = 0;
  /** What the piped streams had buffered at the last poll. */
  #bufferedLength = 0;
  #orphanMs = 0;
  /** The `#orphanMs` of the last write, or `undefined` if the response has not started. */
  #lastWriteMs: number | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(response: Watched, reply: FastifyReply | undefined) {
    this.#response = response;
    // A WebSocket ends with its connection, and nobody ends its response.
    this.#isWritten = response.writableEnded || Object(response.req).upgrade === true;
    // Lambda adapters emit only `finish`, and an aborted response only `close`.
    for (const event of ["finish", "close"]) {
      response.once(event, () => {
        this.#isClosed = true;
        this.#update();
      });
    }
    response.on("pipe", (source) => {
      this.#sources.push(source as Duplex);
      this.#isWritten = true;
    });
    const { write, end } = response;
    response.write = ((...given: Parameters<typeof write>) => {
      this.#beforeWrite(given[0], given[1]);
      return write.apply(response, given);
    }) as typeof write;
    response.end = ((...given: Parameters<typeof end>) => {
      this.#beforeLastByte();
      queueMicrotask(() => this.end());
      return end.apply(response, given);
    }) as typeof end;
    if (reply === undefined) return;
    // At a disconnect Fastify cancels a web stream, and may never end the response.
    const { send } = reply;
    reply.send = (...payload) => {
      this.#isWritten = true;
      return send.apply(reply, payload);
    };
  }

  add(lease: RequestLease): void {
    this.#leases.push(lease);
    this.#holdsLastByte ||= lease.isShared;
    this.#update();
  }

  /** Notes that the application will write nothing more. */
  end(): void {
    this.#sources.length = 0;
    this.#isWritten = true;
    this.#update();
  }

  /** Holds the places while a handler runs. `isComplete` tells afterwards whether it has left no work to a callback. */
  async during<T>(handler: PromiseLike<T>, isComplete: () => boolean): Promise<T> {
    this.#handlers++;
    try {
      return await handler;
    } finally {
      this.#handlers--;
      // The framework first has to pipe the body that the handler has returned.
      setImmediate(() => {
        this.#isWritten ||= isComplete();
        this.#update();
      });
    }
  }

  /** Calls `listener` if the response is complete, and its last bytes are held back for the release. */
  onHold(listener: () => void): void {
    this.#holdListeners.push(listener);
  }

  #beforeWrite(chunk: string | Uint8Array, encoding: BufferEncoding): void {
    this.#lastWriteMs = this.#orphanMs;
    if (!this.#holdsLastByte || !chunk) return;
    this.#writtenBytes += Buffer.byteLength(chunk, typeof encoding === "string" ? encoding : "utf8");
    // A client that knows the length does not wait for `end`.
    if (this.#writtenBytes === Number(this.#response.getHeader("content-length"))) this.#beforeLastByte();
  }

  /** Releases before the client has the whole response, because its next request may reach another process. */
  #beforeLastByte(): void {
    const transport = transportOf(this.#response);
    if (!this.#holdsLastByte || !transport) return;
    this.#holdsLastByte = false;
    // Node.js buffers the writes of one tick, and a stream's last chunk must not wait.
    if (this.#response.chunkedEncoding) uncorkFully(transport);
    // A handler that responds in its last statement has ended by the next turn of the event loop.
    const released = nextTurn().then(() => {
      if (this.#handlers > 0 || !this.#isWritten || transport.writableLength > MAX_HELD_BYTES) return;
      return this.#release();
    });
    holdUntil(this.#response, released);
    for (const listener of this.#holdListeners) listener();
  }

  #release(): Promise<unknown> {
    return Promise.all(this.#leases.splice(0).map(({ lease }) => lease.release()));
  }

  #update(): void {
    clearTimeout(this.#timer);
    const transport = transportOf(this.#response);
    if (this.#handlers > 0 || (!this.#isClosed && transport && !transport.destroyed)) return;
    // A pipelined response has no socket until its turn, and gets no event if the client leaves before that.
    const isQueued = !this.#isClosed && !transport && this.#response.req?.socket?.destroyed === false;
    if (isQueued ? this.#response.writableEnded : this.#hasEnded()) {
      void this.#release();
      return;
    }
    this.#timer = setTimeout(() => {
      if (!isQueued) this.#poll();
      this.#update();
    }, POLL_MS).unref();
  }

  /** Advances the time since the disconnect, and notes the output that does not pass through `write`. */
  #poll(): void {
    if (this.#response.headersSent) this.#lastWriteMs ??= this.#orphanMs;
    this.#orphanMs += POLL_MS;
    const length = this.#sources.reduce((sum, source) => sum + bufferedLength(source), 0);
    if (length !== this.#bufferedLength) this.#lastWriteMs = this.#orphanMs;
    this.#bufferedLength = length;
  }

  /** Returns whether the work for a closed response has ended, or must be assumed to have. */
  #hasEnded(): boolean {
    const isWritten = this.#isWritten || wasDestroyedByApplication(this.#response);
    if (isWritten && this.#sources.every(hasStopped)) return true;
    // Libraries such as Vercel's AI SDK stop writing at a disconnect, and never call `end`.
    if (this.#lastWriteMs !== undefined && this.#orphanMs - this.#lastWriteMs > MAX_IDLE_MS) return true;
    return this.#orphanMs >= MAX_ORPHAN_MS;
  }
}

/** That is how Express ends a handler that throws in the middle of its response. */
function wasDestroyedByApplication(response: Watched): boolean {
  const socket: (Socket & { server?: Server }) | null = response.socket;
  // The emulated sockets of Bun and Deno do not show who closed them.
  if (response.stream || !socket?.destroyed || "Bun" in globalThis || "Deno" in globalThis) return false;
  // A client can also provoke a timeout, or a `clientError` listener.
  const mayBeClient =
    socket.readableEnded || socket.errored || socket.timeout || socket.server?.listenerCount("clientError") !== 0;
  return Boolean(response.errored) || !mayBeClient;
}

function bufferedLength({ readableLength = 0, writableLength = 0 }: Partial<Duplex>): number {
  return readableLength + writableLength;
}

/** `pipe` does not destroy its source at a disconnect. The source goes on until it ends or its buffer is full. */
function hasStopped(source: Duplex & { readonly _readableState?: { readonly ended: boolean } }): boolean {
  if (source.destroyed) return source.closed !== false;
  if (source.writableEnded || source._readableState?.ended) return true;
  return !source.writable && source.readableLength >= source.readableHighWaterMark;
}
