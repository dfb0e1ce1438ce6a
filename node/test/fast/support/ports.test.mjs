import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { freePort } from "../../support/ports.mjs";

test("a server can listen on a reserved port, but no other test can reserve it", async (context) => {
  const port = await freePort();
  const server = createServer();
  const rival = createSocket("udp4");
  context.after(() => {
    server.close();
    rival.close();
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  await assert.rejects(once(rival.bind(port, "127.0.0.1"), "listening"), { code: "EADDRINUSE" });
});

test("concurrent calls get different ports below the ephemeral range", async () => {
  const ports = await Promise.all(Array.from({ length: 20 }, freePort));
  assert.equal(new Set(ports).size, 20);
  for (const port of ports) assert.ok(port >= 10_000 && port < 20_000, String(port));
});
