// The status of a denial that `onDenied` or the error handler of Fastify sends.
import assert from "node:assert/strict";
import { test } from "node:test";
import Fastify from "fastify";
import { rateLimit } from "ratelimit-rs/fastify";
import "../../support/web-warnings.mjs";

const failure = () => new Error("slow down");
function raise() {
  throw failure();
}

/** Each row is a title, the status, `onDenied`, and optionally an error handler. */
const ROWS = [
  ["a redirect", 302, (_, reply) => reply.redirect("/wait")],
  ["an async redirect", 302, async (_, reply) => (await null) ?? reply.redirect("/wait")],
  ["a redirect with a status", 303, (_, reply) => reply.redirect("/wait", 303)],
  ["a redirect after code", 307, (_, reply) => reply.code(307).redirect("/wait")],
  ["the error handler's redirect for a returned error", 302, failure, (_e, _r, reply) => reply.redirect("/wait")],
  ["the error handler's redirect for a thrown error", 302, raise, (_e, _r, reply) => reply.redirect("/wait")],
  ["a sent body", 429, (_, reply) => reply.send("slow down")],
  ["a returned body", 429, () => ({ wait: true })],
  ["a Location header", 429, (_, reply) => reply.header("location", "/wait").send()],
  ["a returned error", 429, failure],
  ["a thrown error", 429, raise],
  ["a sent error", 429, (_, reply) => reply.send(failure())],
  ["the error handler's body", 429, failure, (_e, _r, reply) => reply.send("slow down")],
  ["an error that the error handler passes on", 429, failure, (error, _, reply) => reply.send(error)],
];

for (const [title, status, onDenied, errorHandler] of ROWS) {
  test(`${title} has status ${status}`, async () => {
    const app = await Fastify().register(rateLimit, { limit: "0/day", onDenied });
    if (errorHandler) app.setErrorHandler(errorHandler);
    const { statusCode, headers } = await app.get("/", async () => "hello").inject("/");
    assert.equal(statusCode, status);
    assert.ok(headers["ratelimit-policy"]);
    if (status < 400) assert.equal(headers.location, "/wait");
  });
}
