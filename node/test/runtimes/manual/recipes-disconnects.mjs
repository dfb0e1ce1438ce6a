// Runs the manual's examples with a client that leaves before the handler.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "node:net";
import { test } from "node:test";
import { changed, readManual } from "../../support/manual.mjs";
import { until } from "../../support/programs.mjs";
import { seen, served } from "../../support/servers.mjs";
import { expectWarnings } from "../../support/web-warnings.mjs";
import { configured, paste, recipeOf } from "./pasted-recipes.mjs";
import { codeOf, serve } from "./recipes.mjs";

/** Sends a request, and returns its connection. */
function send(port, method, path) {
  const client = connect(port, "127.0.0.1");
  client.write(`${method} ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
  return client;
}

test("a stream whose client left before the handler does not keep its place", async (context) => {
  // Stands in for a slow step between the limit and the handler, such as a query.
  const slowStep = `import { EventEmitter } from "node:events";
    const steps = new EventEmitter();
    function waitForDisconnect(request, response, next) {
      response.on("close", () => setImmediate(() => {
        next();
        steps.emit("handled", response);
      }));
      steps.emit("waiting");
    }\n`;
  let code = codeOf(readManual("docs/guides/concurrency.md", "Limit requests and streams"));
  code = changed(code, "(request, response) =>", "waitForDisconnect, (request, response) =>");
  // If this test fails, the timer must not keep the process alive.
  code = changed(code, "1000)", "1000).unref()");
  const { port, streams, steps } = await serve(context, slowStep + code, "app, streams, steps");
  seen.peer = "192.0.2.77";

  const client = send(port, "GET", "/events");
  await once(steps, "waiting");
  assert.equal(await streams.inFlight(seen.peer), 1);
  client.resetAndDestroy();
  const [response] = await once(steps, "handled");
  assert.match(response.get("content-type"), /event-stream/);
  await until(
    () => streams.inFlight(seen.peer),
    (count) => count === 0,
  );
  expectWarnings();
});

test("without a proxy, a banned client that resets its connection reaches the handler as unknown", async (context) => {
  const ban = changed(recipeOf("Ban a client"), "203.0.113.9", "127.0.0.1");
  const route = `const keys = [];
    app.post("/vote", (request, response) => {
      keys.push(request.rateLimit.key);
      response.end();
    });`;
  const code = changed(configured(ban + route), /byIp\(\{.*?\}\)/, "byIp({})");
  const { application, keys } = await paste(context, code, "app as application, keys");

  // This server reports the true peer. It holds each request back, so that a reset is certain to arrive first.
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port, ask } = await served(context, server);

  const denied = ask("/vote", { method: "POST" });
  application(...(await once(server, "request")));
  assert.deepEqual([(await denied).status, keys], [429, []]);

  const client = send(port, "POST", "/vote");
  const [request, response] = await once(server, "request");
  client.resetAndDestroy();
  await once(response, "close");
  application(request, response);
  await until(() => keys.length, Boolean);
  assert.deepEqual(keys, ["unknown"]);
  expectWarnings(/^unknown_peer/);
});
