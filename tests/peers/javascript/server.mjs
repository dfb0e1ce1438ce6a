import { once } from "node:events";
import { createServer, request } from "node:http";

let current;
const server = createServer((request, response) => current(request, response));
server.on("connection", (socket) => socket.unref());
// A timeout could close the connection just as the next request uses it.
server.keepAliveTimeout = 0;
await once(server.listen(0, "127.0.0.1"), "listening");
server.unref();

/** Sends a request to an Express application, and returns the status. All applications share one connection. */
export async function sendTo(app, { method, url, headers }) {
  current = app;
  const { port } = server.address();
  const [response] = await once(request({ host: "127.0.0.1", port, method, path: url, headers }).end(), "response");
  await once(response.resume(), "end");
  return response.statusCode;
}
