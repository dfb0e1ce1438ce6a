// Checks that the example's handshake for Socket.IO enforces the recipe "Ban a client", and survives failures.
import assert from "node:assert/strict";
import { test } from "node:test";
import { changed } from "../../support/manual.mjs";
import { ask } from "../../support/servers.mjs";
import { from } from "./recipes.mjs";
import { BANNED, beginHandshake, CALL, connect, OPENED, OTHER, start } from "./recipes-websockets.mjs";

const SOCKET_IO_UPGRADE = "/socket.io/?EIO=4&transport=websocket";
const SOCKET_IO_POLLING = "/socket.io/?EIO=4&transport=polling";
const ACCEPTED = [OPENED, 200];
const REJECTED = [400, 403];

async function startSocketIo(context, framework) {
  const app = await start(context, framework, changed(CALL, "sockets = openWebSockets", "io = openSocketIo"), "io");
  context.after(() => app.io.close());
  return app;
}

/** Returns the statuses of a client's handshakes over a WebSocket and over long polling. */
async function connectToSocketIo(app, client) {
  const upgrade = await connect(app, client, SOCKET_IO_UPGRADE);
  const polling = await ask(app.port, SOCKET_IO_POLLING, from(client));
  return [upgrade, polling.status];
}

for (const framework of ["express", "koa"]) {
  test(`Socket.IO on ${framework} rejects a banned client`, async (context) => {
    const app = await startSocketIo(context, framework);
    assert.deepEqual(await connectToSocketIo(app, BANNED), REJECTED);
    assert.deepEqual(await connectToSocketIo(app, `${OTHER}, ${BANNED}`), REJECTED);
    assert.deepEqual(await connectToSocketIo(app, OTHER), ACCEPTED);
  });
}

test("Socket.IO rejects a client whose check fails", async (context) => {
  const app = await startSocketIo(context, "express");
  const { mock: logged } = context.mock.method(console, "error", () => {});
  const error = new Error("the check failed");
  const { mock } = context.mock.method(app.banned, "check", () => Promise.reject(error));
  assert.deepEqual(await connectToSocketIo(app, OTHER), REJECTED);
  assert.deepEqual(logged.calls.at(-1).arguments, [error]);
  mock.restore();
  assert.deepEqual(await connectToSocketIo(app, OTHER), ACCEPTED);
});

// An error that the example left uncaught would fail this test.
test("Socket.IO survives a connection reset during the check", async (context) => {
  const app = await startSocketIo(context, "express");
  for (const allowed of [true, false]) {
    const { client, socket, finishCheck } = await beginHandshake(context, app, SOCKET_IO_UPGRADE);
    client.resetAndDestroy();
    // Not `once`, which would add the listener for errors that the example must add.
    const hadError = await new Promise((resolve) => socket.on("close", resolve));
    assert.equal(hadError, true);
    finishCheck({ allowed });
    assert.deepEqual(await connectToSocketIo(app, OTHER), ACCEPTED);
  }
});
