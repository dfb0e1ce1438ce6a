// A server on loopback for the paced clients. It records requests, and answers as an LLM API does.
import { once } from "node:events";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";

export const COMPLETION = { choices: [{ message: { content: "hello" } }], usage: { total_tokens: 500 } };
const EVENTS = 'data: {"choices":[{"delta":{"content":"hello"}}]}\n\ndata: [DONE]\n\n';

/** Starts a server that sends these replies, each a status and headers, and then 200. Status 0 closes the connection. */
export async function startApi(context, ...replies) {
  const [heads, bodies] = [[], []];
  const server = createServer(async (request, response) => {
    const body = await buffer(request).then((bytes) => bytes.toString("latin1"), () => undefined);
    if (body === undefined) return;
    heads.push([request.method, request.url, ...request.rawHeaders].join(" "));
    bodies.push(body);
    const [status, headers] = replies.shift() ?? [200];
    if (status === 0) return request.socket.destroy();
    const isStream = body.includes('"stream":true');
    response.sendDate = false;
    response.writeHead(status, { ...headers, "content-type": isStream ? "text/event-stream" : "application/json", connection: "close" });
    response.end(isStream ? EVENTS : JSON.stringify(COMPLETION));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close().closeAllConnections());
  const key = `127.0.0.1:${server.address().port}`;
  return { key, url: `http://${key}`, replies, heads, bodies };
}
