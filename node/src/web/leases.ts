// Holds a request's place in a concurrency limit until its handler and its Node.js response have both ended.
import type { ServerResponse } from "node:http";
import type { Server, Socket } from "node:net";
import type { Duplex, Writable } from "node:stream";
import type { Lease } from "../concurrency/lease.js";
import type { Charges } from "./charges.js";
import { afterEnd } from "./node.js";

/** How long a place is held after a disconnect, if nothing shows that the handler has ended. */
const MAX_ORPHAN_MS = 300_000;
/** No event reports that a piped stream has stalled. */
const POLL_MS = 100;

const WATCH = Symbol.for("ratelimit-rs.watch");
type Watched = ServerResponse & { [WATCH]?: Watch; readonly stream?: Writable };
type FastifyReply = { send(...payload: never[]): unknown };

/** Takes over the lease, if the limit that was just checked has granted one. */
export function releaseLater(charges: Charges, response: Watched, reply?: FastifyReply): void {
  const granted = charges.leases?.pop();
  if (granted === undefined) return;
  response[WATCH] ??= new Watch(response, reply);
  response[WATCH].add(granted.lease);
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

export class Watch {
  readonly #response: Watched;
  readonly #leases: Lease[] = [];
  readonly #sources: Duplex[] = [];
  #handlers = 0;
  #isClosed = false;
  #watchesSocket = false;
  /** Whether the application is known to have nothing more to write, apart from its piped streams. */
  #isWritten: boolean;
  #orphanMs = 0;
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
    // `pipeline` from a generator or a web stream emits no `pipe`. It only removes this listener when it has stopped.
    response.on("removeListener", (event, listener) => {
      if (event === "drain" && listener.name === "resume" && response.destroyed) this.#isWritten = true;
    });
    afterEnd(response, () => this.end());
    if (reply === undefined) return;
    // At a disconnect Fastify cancels a web stream, and may never end the response.
    const { send } = reply;
    reply.send = (...payload) => {
      this.#isWritten = true;
      return send.apply(reply, payload);
    };
  }

  add(lease: Lease): void {
    this.#leases.push(lease);
    this.#update();
  }

  /** Notes that the application will write nothing more. */
  end(): void {
    this.#sources.length = 0;
    this.#isWritten = true;
    this.#update();
  }

  /** Holds the places while a handler runs. `isComplete` tells afterwards whether it has left no work to a callback. */
  async during<T>(handler: PromiseLike<T>, isComplete = () => true): Promise<T> {
    this.#handlers++;
    try {
      return await handler;
    } finally {
      // The framework first has to pipe the body that the handler has returned.
      setImmediate(() => {
        this.#handlers--;
        this.#isWritten ||= isComplete();
        this.#update();
      });
    }
  }

  #update(): void {
    clearTimeout(this.#timer);
    // A pipelined response has no socket until its turn, and gets no event if the client leaves before that.
    const transport = this.#response.stream ?? this.#response.socket;
    if (this.#handlers > 0 || (!this.#isClosed && transport && !transport.destroyed)) return;
    const isQueued = !this.#isClosed && !transport && this.#response.req?.socket?.destroyed === false;
    if (!this.#isWritten && !this.#watchesSocket && transport?.destroyed && !this.#response.stream) {
      this.#watchesSocket = true;
      onAbandoned(this.#response, transport as Socket, () => {
        this.#isWritten = true;
      });
    }
    const hasEnded = this.#isWritten && this.#sources.every(hasStopped);
    if (isQueued ? this.#response.writableEnded : hasEnded || this.#orphanMs >= MAX_ORPHAN_MS) {
      for (const lease of this.#leases.splice(0)) void lease.release();
      return;
    }
    this.#timer = setTimeout(() => {
      if (!isQueued) this.#orphanMs += POLL_MS;
      this.#update();
    }, POLL_MS).unref();
  }
}

/**
 * Reports that the application has destroyed a closed connection, or does so later. That is how Express ends a handler
 * that throws in the middle of its response.
 */
function onAbandoned(response: ServerResponse, socket: Socket & { server?: Server }, action: () => void): void {
  // Their emulated sockets do not show who closed them.
  if ("Bun" in globalThis || "Deno" in globalThis) return;
  // A client can also provoke a timeout, or a `clientError` listener.
  const mayBeClient =
    socket.readableEnded || socket.errored || socket.timeout || socket.server?.listenerCount("clientError") !== 0;
  if (response.errored || !mayBeClient) action();
  const { destroy } = socket;
  socket.destroy = (error) => {
    if (error === undefined) action();
    return destroy.call(socket, error);
  };
}

/** `pipe` does not destroy its source at a disconnect. The source goes on until it ends or its buffer is full. */
function hasStopped(source: Duplex & { readonly _readableState?: { readonly ended: boolean } }): boolean {
  if (source.destroyed) return source.closed !== false;
  if (source.writableEnded || source._readableState?.ended) return true;
  return !source.writable && source.readableLength >= source.readableHighWaterMark;
}
