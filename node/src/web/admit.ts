// Applies the result of a limit to a response of Node.js, for Express, Fastify, Koa and Nest.
import type { ServerResponse } from "node:http";
import type { Charges } from "./charges.js";
import { holdForRefunds } from "./hold-response.js";
import { dropIfDisconnected, releaseLater } from "./leases.js";
import { endStarted, refundLater, setHeaders } from "./node.js";

/** The reply of Fastify, which also counts as sent once it is hijacked. */
export interface Reply {
  readonly sent: boolean;
  send(...payload: never[]): unknown;
}

/** A response, and what its framework does differently. */
export interface Target {
  readonly response: ServerResponse;
  readonly reply?: Reply | undefined;
  /** What `hasStarted` returned before the limit was checked. */
  readonly wasStarted: boolean;
  /** Whether the handler runs although the response had ended before the check, as when a webhook is acknowledged. */
  readonly runsAfterEnd?: boolean;
  /** Whether a successful response may start during the check and wait for the handler, as with a stream's heartbeat. */
  readonly allowsHeartbeat?: boolean;
  /** Whether the adapter handles a denial even if the headers have been sent. */
  readonly deniesAfterHeaders?: boolean;
  /** Sets the rate limit headers, if they do not belong on `response`. */
  readonly setHeaders?: () => void;
}

export function hasStarted(response: ServerResponse, reply?: Reply): boolean {
  return response.headersSent || reply?.sent === true;
}

/**
 * Sets the headers, and ties the request's releases and refunds to its response. Call it after each limit.
 *
 * Returns whether the adapter goes on, to run the handler or to send the denial. If not, the request has its response
 * already, or its client has left.
 */
export function admit(charges: Charges, isDenied: boolean, target: Target): boolean {
  const { response, reply, wasStarted } = target;
  releaseLater(charges, response, reply);
  // A response that starts during the check is taken for someone else's, such as a timeout's, unless it may be a
  // heartbeat. One that had started before, such as an event stream, is waiting for the handler.
  const startedDuringCheck = !wasStarted && hasStarted(response, reply);
  const isHeartbeat = target.allowsHeartbeat && response.headersSent && response.statusCode < 300;
  const isOver = response.writableEnded && (isDenied || !target.runsAfterEnd);
  if ((startedDuringCheck && !isHeartbeat) || isOver) {
    charges.rollBack();
    refundLater(charges, response);
    return false;
  }
  if (!response.headersSent) (target.setHeaders ?? setHeaders)(charges, response);
  holdForRefunds(charges, response);
  if (isDenied) {
    if (!response.headersSent || target.deniesAfterHeaders) return true;
    charges.rollBack();
    endStarted(response);
    return false;
  }
  if (dropIfDisconnected(charges, response)) return false;
  refundLater(charges, response);
  return true;
}
