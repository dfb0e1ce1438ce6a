type ResponseClass = typeof Response & { readonly rewrite?: unknown };

/** Returns a response with the status and a copy of the headers of `response`, and this body. */
export function withBody(response: Response, body: ReadableStream | null): Response {
  const Next = nextClassOf(response);
  if (Next === undefined) return new Response(body, response);
  // The class stays, for the code that wraps ours. Only Next's constructor runs: a subclass's may take other arguments.
  return Reflect.construct(Next, [body, response], response.constructor);
}

/** Returns `NextResponse` if the response is one. It cannot be imported, because most programs do not have Next. */
export function nextClassOf(response: Response): ResponseClass | undefined {
  let Next: ResponseClass | undefined;
  // Subclasses inherit both members, so the last match is Next's own class.
  for (let Class = response.constructor as ResponseClass; Class?.rewrite; Class = Object.getPrototypeOf(Class)) {
    if ("cookies" in Class.prototype) Next = Class;
  }
  return Next;
}
