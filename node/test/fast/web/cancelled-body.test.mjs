// What outer middleware reads from a response behind a concurrency limit, after a HEAD request or a disconnect.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Hono } from "hono";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit as onFetch } from "ratelimit-rs/fetch";
import { rateLimit as onHono } from "ratelimit-rs/hono";

const key = () => "ada";
const bytes = (text) => new TextEncoder().encode(text);
const LARGE = "x".repeat(2 ** 24 + 1);

/** A `Blob` of Node.js takes a turn of the event loop for each of its parts. */
function likeBlob() {
  const parts = [..."report"].map(bytes);
  async function pull(controller) {
    await nextTurn();
    if (parts.length > 0) controller.enqueue(parts.shift());
    else controller.close();
  }
  return new ReadableStream({ pull }, { highWaterMark: 0 });
}

/** Each returns the clone of the response that outer middleware takes. */
const STYLES = {
  async fetch(jobs, handler, request) {
    const response = await onFetch(jobs, { key })(handler)(request);
    return response.clone();
  },
  async Hono(jobs, handler, request) {
    let clone;
    const outer = async (context, next) => {
      await next();
      // After HEAD, Hono cancels the body once its middleware has returned. Only older versions drop it uncancelled.
      clone = context.res.clone();
    };
    await new Hono().use(outer, onHono(jobs, { key })).get("/", handler).fetch(request);
    return clone;
  },
};

async function respond(style, event, body) {
  const [jobs, client] = [concurrency(1), new AbortController()];
  const method = event === "HEAD" ? "HEAD" : "GET";
  const request = new Request("http://localhost/", { method, signal: client.signal });
  if (event === "an early disconnect") client.abort();
  const clone = await STYLES[style](jobs, () => new Response(body), request);
  const read = clone.text();
  if (event === "a late disconnect") client.abort();
  const text = await read.catch((error) => error);
  // The request's signal follows the client's only while the request is alive.
  return { request, jobs, text, inFlight: await jobs.inFlight("ada") };
}

for (const style of Object.keys(STYLES)) {
  for (const event of ["HEAD", "an early disconnect", "a late disconnect"]) {
    test(`${style}: after ${event}, a finished body is whole`, async () => {
      for (const [body, expected] of [
        ["report", "report"],
        [LARGE, LARGE],
        [bytes("report"), "report"],
        [new Blob(["re", "port"]), "report"],
        [ReadableStream.from(["re", "po", "rt"].map(bytes)), "report"],
        [likeBlob(), "report"],
      ]) {
        const { text, inFlight } = await respond(style, event, body);
        assert.ok(text === expected, String(text).slice(0, 100));
        assert.equal(inFlight, 0);
      }
    });

    // The server may read this body, so it must not fail.
    const isEmptied = style === "fetch" && event === "HEAD";
    test(`${style}: after ${event}, a stream is cancelled and ${isEmptied ? "empty" : "fails"}`, async (context) => {
      const waiting = { start: (controller) => controller.enqueue(bytes("re")) };
      const endless = { pull: context.mock.fn((controller) => controller.enqueue(bytes("re"))) };
      for (const source of [waiting, endless]) {
        const cancel = context.mock.fn();
        const { text, inFlight } = await respond(style, event, new ReadableStream({ ...source, cancel }));
        if (isEmptied) assert.equal(text, "");
        else assert.equal(text.name, "AbortError");
        assert.deepEqual([cancel.mock.callCount(), inFlight], [1, 0]);
      }
      // Each chunk may be a row that is expensive to compute.
      assert.ok(endless.pull.mock.callCount() <= 20, `${endless.pull.mock.callCount()} chunks were computed`);
    });

    test(`${style}: after ${event}, a generator computes only a few rows`, async () => {
      let computed = 0;
      async function* rows() {
        for (; ; computed++) yield bytes("row");
      }
      const { jobs } = await respond(style, event, rows());
      // In Node.js 26, a cancelled generator stops only after the read has failed.
      await nextTurn();
      assert.ok(computed <= 20, `${computed} rows were computed`);
      assert.equal(await jobs.inFlight("ada"), 0);
    });
  }
}
