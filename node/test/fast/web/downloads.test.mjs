// Node.js cancels a download's body when it collects the response of `fetch`, even if a copy has taken the body over.
import assert from "node:assert/strict";
import { test } from "node:test";
import { getRequestListener } from "@hono/node-server";
import { Hono } from "hono";
import { cors } from "hono/cors";
import { rateLimit } from "ratelimit-rs/fetch";
import { rateLimit as forHono } from "ratelimit-rs/hono";
import { collectGarbage } from "../../support/garbage.mjs";
import { COMPLETION, startApi } from "../../support/paced-api.mjs";

const key = () => "ada";

/** Each returns a handler whose response is our copy of the result of `download`. */
const HANDLERS = {
  "a limited handler": (download) => rateLimit("5/day", { key })(download),
  "a limited route in Hono": (download) => new Hono().get("/", forHono("5/day", { key }), download).fetch,
  // The denial is copied twice: for its status, and for its headers.
  onDenied: (download) => rateLimit("0/day", { key, onDenied: download })(() => new Response()),
};

async function expectDownloadToLast(context, create) {
  const { url } = await startApi(context);
  const response = await create(() => fetch(url))(new Request(url));
  await collectGarbage();
  assert.ok(response.headers.has("ratelimit-policy"));
  assert.deepEqual(await response.json(), COMPLETION);
}

for (const [name, create] of Object.entries(HANDLERS)) {
  test(`a download from ${name} lives as long as its copy`, (context) => expectDownloadToLast(context, create));
}

/** The `Response` of @hono/node-server refers to the download that it was built from. */
const ON_HONOS_SERVER = {
  ...HANDLERS,
  "a route behind cors()": (download) => new Hono().get("/", cors(), forHono("5/day", { key }), download).fetch,
  "a handler that builds its own response": (download) =>
    HANDLERS["a limited handler"](() => download().then((response) => new Response(response.body, response))),
};

for (const [name, create] of Object.entries(ON_HONOS_SERVER)) {
  test(`on Hono's server, a download from ${name} lives as long as its copy`, (context) => {
    const { Request, Response } = globalThis;
    context.after(() =>
      Object.defineProperties(globalThis, { Request: { value: Request }, Response: { value: Response } }),
    );
    getRequestListener(() => {}); // Replaces both globals.
    assert.notEqual(globalThis.Response, Response);
    return expectDownloadToLast(context, create);
  });
}

test("a download is still cancelled once its copy is dropped", async (context) => {
  const { url } = await startApi(context);
  const body = await rateLimit("5/day", { key })(() => fetch(url))(new Request(url)).then((copy) => copy.body);
  await collectGarbage();
  assert.equal((await body.getReader().read()).done, true);
});
