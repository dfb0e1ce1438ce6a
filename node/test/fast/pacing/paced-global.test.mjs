// A global `fetch` that calls the paced client, which cannot tell it from a mock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Limiter, pacedFetch } from "ratelimit-rs";
import { expectWarnings } from "../../support/web-warnings.mjs";

const API = "http://api.example/";

function queued(paced) {
  let last = Promise.resolve();
  return (url) => (last = last.then(() => paced(url)));
}

const retried = (paced) => (url) =>
  nextTurn()
    .then(() => paced(url))
    .then(() => paced(url));

/** Makes a wrapper around a paced client the global. Returns a function that counts the requests and their permits. */
function install(context, wrap, { passesFetch = false } = {}) {
  const fetch = context.mock.method(globalThis, "fetch", async () => new Response());
  const limiter = new Limiter("sliding 100/day");
  globalThis.fetch = wrap(pacedFetch(limiter, { key: "api", timeoutMs: 0, ...(passesFetch && { fetch }) }));
  return () => ({ sent: fetch.mock.callCount(), taken: 100 - limiter.remaining("api") });
}

for (const [wrap, count] of [
  [queued, 3],
  [retried, 6],
]) {
  test(`with the option fetch, ${wrap.name} calls are sent once`, async (context) => {
    const counts = install(context, wrap, { passesFetch: true });
    await Promise.all([1, 2, 3].map(() => fetch(API)));
    assert.deepEqual(counts(), { sent: count, taken: count });
    expectWarnings();
  });
}

test("a wrapper that runs twice is reported, and each of its retries takes a permit", async (context) => {
  const counts = install(context, retried);
  await fetch(API);
  assert.deepEqual(counts(), { sent: 3, taken: 3 });
  expectWarnings(/^global_fetch: .* ran twice .*\{ fetch, /);
});

test("a queue that waits for itself is reported", async (context) => {
  context.mock.timers.enable({ apis: ["setTimeout"] });
  install(context, queued);
  fetch(API);
  await nextTurn();
  context.mock.timers.tick(10_000);
  await nextTurn();
  expectWarnings(/^global_fetch: .* waits for itself.*\{ fetch, /);
});

test("a replaced global that has responded once may be slow", async (context) => {
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const paced = pacedFetch(new Limiter("9/day"), { timeoutMs: 0 });
  const replies = [new Response(), new Promise(() => {})];
  context.mock.method(globalThis, "fetch", async () => replies.shift());
  await paced(API);
  paced(API);
  await nextTurn();
  context.mock.timers.tick(60_000);
  await nextTurn();
  assert.deepEqual(replies, []);
  expectWarnings();
});
