// Stands in for two hosts that receive webhooks, and prints each webhook with its time of arrival.

import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

for (const port of [8001, 8002]) {
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => "(incomplete)");
    console.log(new Date().toISOString().slice(11, 23), body);
    response.writeHead(204).end();
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
}
console.log("listening");
