// Requests and responses of Node.js, which Express, Fastify, Koa and Nest build upon.
import cluster from "node:cluster";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Refusal } from "../http.js";
import type { Charges } from "./charges.js";
import { linesOf } from "./lines.js";
import type { Platform } from "./platform.js";

/** An address that no proxy has (RFC 5737), and the one that it claims. */
const [STRANGER, CLAIMED] = ["192.0.2.1", "192.0.2.2"];

/**
 * Returns whether Express or Fastify believes every forwarding header. Fastify does not show its setting, so this reads
 * `ip` of an object that looks like a request through ten strangers.
 */
export function trustsAll(request: object): boolean {
  const headers = { "x-forwarded-for": [CLAIMED, ...Array(10).fill(STRANGER)].join() };
  const socket = { remoteAddress: STRANGER };
  const parts = Object.getOwnPropertyDescriptors({ headers, socket, raw: { headers, socket } });
  const { ip } = request as { readonly ip?: string };
  return ip !== CLAIMED && Object.create(request, parts).ip === CLAIMED;
}

/** Names a route. HEAD belongs to GET. */
export function routeName(methods: string | readonly string[] = [], pattern: unknown = ""): string {
  const all = [methods].flat().map((method) => method.toUpperCase());
  return `${all.includes("GET") || all.includes("HEAD") ? "GET" : all[0]} ${String(pattern).replace(/(.)\/$/, "$1")}`;
}

/** The parts of a platform that are the same for all frameworks on Node.js. */
export const node = {
  hasAddress: true,
  isWorker: cluster.isWorker,
  method: ({ method }: IncomingMessage) => method ?? "",
  lines: linesOf,
  peer: ({ socket }: IncomingMessage) => socket?.remoteAddress,
  identity: (request: IncomingMessage) => request,
} satisfies Omit<Platform<IncomingMessage, unknown>, "address">;

/** Sets the fields of the request's limits, before anything of the response is sent. */
export function setFields({ fields, stale }: Charges, response: ServerResponse): void {
  for (const name of stale) response.removeHeader(name);
  for (const [name, value] of fields) response.setHeader(name, value);
}

/** Answers a refused request. */
export function sendRefusal(response: ServerResponse, { status, contentType, body }: Refusal): void {
  // The body is ASCII. Its length is also that of an answer to HEAD.
  response.writeHead(status, { "content-type": contentType, "content-length": body.length }).end(body);
}

/** Gives permits back when the status of the response is known. */
export function settleLater(charges: Charges, response: ServerResponse): void {
  if (!charges.hasRefunds) return;
  charges.hasRefunds = false;
  response.once("close", () => {
    if (response.headersSent) charges.settle(response.statusCode);
  });
}

/** How long `onDenied` may take to begin its response after it has returned, as `response.render` does. */
const ANSWER_MS = 1000;

/** Calls `action` unless the response begins soon. */
export function unlessAnswered(response: ServerResponse, action: () => void): void {
  if (!response.headersSent) setTimeout(() => response.headersSent || action(), ANSWER_MS).unref();
}

/** Returns an error for a callback of Express or Fastify. Without one they would go on, and the request would pass. */
export function errorOf(thrown: unknown): Error {
  return (thrown as Error) || new Error(`a function of a rate limit threw ${thrown}`);
}
