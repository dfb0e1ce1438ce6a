// Enforces a ban or another limit in a WebSocket's handshake. `ws`, Socket.IO and http-proxy-middleware take their
// requests from the HTTP server, so no middleware sees them. Copy `verifier`, and the function for your library.
//
// `server` is the result of `app.listen` in Express and Koa, `app.server` in Fastify, and the result of `serve` in Hono.
// In Nest, give every `@WebSocketGateway` the option `allowRequest`, or `verifyClient` if you use `WsAdapter`.
//
// Your framework's proxy setting has no effect here, so give `byIp` your proxies: see docs/guides/proxies.md.
import type { Server as HttpServer, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { RequestHandler } from "http-proxy-middleware";
import { Server } from "socket.io";
import { WebSocketServer } from "ws";

/** Calls your limiter, as in `(request) => banned.check(clientIp(request))`. */
type Check = (request: IncomingMessage) => Promise<{ allowed: boolean }>;
type Done = (allowed: boolean, status: number) => void;

function verifier(check: Check) {
  return async ({ req }: { req: IncomingMessage }, done: Done): Promise<void> => {
    try {
      const { allowed } = await check(req);
      done(allowed, 429);
    } catch (error) {
      console.error(error); // Uncaught, it would end the process.
      done(false, 500);
    }
  };
}

/** For `ws`. */
export function openWebSockets(server: HttpServer, check: Check): WebSocketServer {
  const verifyClient = verifier(check);
  return new WebSocketServer({ server, verifyClient });
}

/** For Socket.IO. */
export function openSocketIo(server: HttpServer, check: Check): Server {
  const verifyClient = verifier(check);
  return new Server(server, {
    allowRequest(req, done) {
      // Without a listener, a connection reset during the check would end the process.
      if (req.headers.upgrade) req.socket.on("error", () => {});
      verifyClient({ req }, (allowed) => done(null, allowed));
    },
  });
}

/** For http-proxy-middleware. Remove `ws: true` from the options of your `proxy`. */
export function proxyWebSockets(server: HttpServer, check: Check, proxy: RequestHandler): void {
  const verifyClient = verifier(check);
  server.on("upgrade", (req: IncomingMessage, socket: Socket, head: Buffer) => {
    socket.on("error", () => {});
    verifyClient({ req }, (allowed) => {
      // A client that has left would leak the connection to the target.
      if (allowed && socket.readable) proxy.upgrade(req, socket, head);
      else socket.end("HTTP/1.1 429 Too Many Requests\r\n\r\n", () => socket.destroy());
    });
  });
}
