// On @hono/node-server, a handler can write to Node's response itself, and return the placeholder `RESPONSE_ALREADY_SENT`.

/** What is used of Node's response. Workers are compiled without Node's types. */
interface Outgoing {
  readonly headersSent: boolean;
  readonly statusCode: number;
  readonly writableEnded: boolean;
  readonly socket: { readonly destroyed: boolean } | null;
  once(event: "close", listener: () => void): unknown;
}

/** The second argument of a handler on that server, and Hono's `env`. */
interface Bindings {
  readonly server?: Bindings;
  readonly outgoing?: Outgoing;
}

export function isAlreadySent(response: Response): boolean {
  return response.headers.has("x-hono-already-sent");
}

/** Returns Node's response if `response` is only a placeholder for it. */
export function outgoingOf(response: Response, bindings: unknown): Outgoing | undefined {
  const given = bindings as Bindings | undefined;
  const outgoing = (given?.server ?? given)?.outgoing;
  return outgoing !== undefined && isAlreadySent(response) ? outgoing : undefined;
}

/** Returns the status that the client gets, or `undefined` if the handler has yet to send it. */
export function statusOf(response: Response, bindings: unknown): number | undefined {
  const outgoing = outgoingOf(response, bindings);
  if (outgoing === undefined) return response.status;
  return outgoing.headersSent ? outgoing.statusCode : undefined;
}
