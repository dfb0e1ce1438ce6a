// Checks that the example's handshake for http-proxy-middleware enforces the recipe "Ban a client", and survives failures.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { WebSocketServer } from "ws";
import { changed } from "../../support/manual.mjs";
import { BANNED, beginHandshake, CALL, connect, OPENED, OTHER, start } from "./recipes-websockets.mjs";

async function startProxy(context) {
  const target = new WebSocketServer({ port: 0, host: "127.0.0.1" });
  context.after(() => target.close());
  await once(target, "listening");
  const program = [
    'import { createProxyMiddleware } from "http-proxy-middleware";',
    `const proxy = createProxyMiddleware({ target: "http://127.0.0.1:${target.address().port}" });`,
    "app.use(proxy);",
    "const proxied = (server, check) => proxyWebSockets(server, check, proxy);",
    changed(CALL, "openWebSockets", "proxied"),
  ];
  return start(context, "express", program.join("\n"), "proxy");
}

test("http-proxy-middleware forwards no banned client", async (context) => {
  const app = await startProxy(context);
  assert.equal(await connect(app, BANNED), 429);
  assert.equal(await connect(app, `${OTHER}, ${BANNED}`), 429);
  assert.equal(await connect(app, OTHER), OPENED);
});

test("http-proxy-middleware forwards no client whose check fails", async (context) => {
  const app = await startProxy(context);
  context.mock.method(console, "error", () => {});
  const { mock } = context.mock.method(app.banned, "check", () => Promise.reject(new Error("the check failed")));
  assert.equal(await connect(app, OTHER), 429);
  mock.restore();
  assert.equal(await connect(app, OTHER), OPENED);
});

// An error that the example left uncaught would fail this test.
test("http-proxy-middleware forwards no client that has left during the check", async (context) => {
  const app = await startProxy(context);
  const { mock: forwarded } = context.mock.method(app.proxy, "upgrade");
  for (const [leave, event] of [
    ["resetAndDestroy", "close"],
    ["end", "end"],
  ]) {
    const { client, socket, finishCheck } = await beginHandshake(context, app, "/");
    client[leave]();
    // Not `once`, which would add the listener for errors that the example must add.
    await new Promise((resolve) => socket.on(event, resolve));
    finishCheck({ allowed: true });
    if (!socket.closed) await once(socket, "close");
    client.destroy();
  }
  assert.equal(await connect(app, OTHER), OPENED);
  assert.equal(forwarded.callCount(), 1);
});
