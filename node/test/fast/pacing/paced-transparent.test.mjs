// With a limit that never binds, the server and the caller see the same with `pacedFetch` as with `fetch`.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Limiter, pacedFetch } from "ratelimit-rs";
import * as undici from "undici";
import { startApi } from "../../support/paced-api.mjs";

const pace = (options, limiter = new Limiter("1000000/second")) => pacedFetch(limiter, { timeoutMs: 0, maxPauseMs: 0, ...options });

/** Returns the arguments of a call, the server's replies, and the changes that the caller makes after the call. */
function generate(seed, api, { Request, Headers, FormData }) {
  const bytes = createHash("sha256").update(String(seed)).digest().values();
  const choose = (...options) => options[bytes.next().value % options.length];
  const form = new FormData();
  form.append("a", "b"), form.append("f", new Blob(["file"], { type: "text/x" }), "f.txt");
  const [body, changeBody] = choose(
    [undefined], ["\xe9"], [new Blob(["blob"])], [new Blob(["stream"]).stream()], [form, () => form.set("a", "changed")],
    [new URLSearchParams("a=b c"), (body) => body.set("a", "changed")], [Buffer.from("buffer"), (body) => body.fill(0)],
    [new Uint16Array([1, 2, 3]).subarray(1), (body) => body.fill(0)], [new ArrayBuffer(2), (body) => new Uint8Array(body).fill(1)],
  );
  const [headers, changeHeaders] = choose(
    [undefined], [{ "X-User": "ann" }, (all) => (all["X-User"] = "bob")], [[["X-User", "ann"]], (all) => (all[0][1] = "bob")],
    [new (class extends Headers { constructor(user) { super({ "X-User": user }); } })("ann")],
    [new Headers({ "X-User": "ann", A: "b" }), (all) => all.set("x-user", "bob")], [new Map([["a", "b"]]), (all) => all.clear()],
  );
  const stop = new AbortController();
  const polyfill = Object.assign(new EventTarget(), { aborted: false });
  // The library undici itself crashes if it is aborted while it reads a blob.
  const signals = body instanceof Blob || body === form ? [] : [stop.signal, AbortSignal.abort("early")];
  const options = {
    method: body === undefined ? "GET" : choose("POST", "PUT"), body, headers, duplex: "half", referrer: `${api.url}/from`,
    redirect: choose("follow", "follow", "manual", "error"), signal: choose(undefined, null, ...signals),
  };
  const url = new URL(choose("/", "/a b/\xe9?c=%2f#d"), api.url);
  class Getters { get method() { return options.method; } get headers() { return headers; } }
  const call = choose(
    () => [url, options], () => [url, options], () => [url.href, Object.create(options)], () => [url, new Getters()],
    () => [new Request(url, options)], () => [new Request(url, options), { method: "DELETE" }], () => [url, new Request(url, options)],
    () => [{ toString: () => url.href }, { ...options, signal: polyfill }], () => [url, null],
    () => [choose("/relative", "http://[", "data:,free"), { ...options, signal: null }], () => [url, { method: "GET", body: "wrong" }],
  )();
  const redirect = [choose(302, 307), { location: "/moved" }];
  const replies = choose([], [], [[429, { "retry-after": "600" }]], [redirect], [[0]]);
  const aborts = choose(false, false, true);
  function change() {
    url.pathname = "/changed";
    changeBody?.(body), changeHeaders?.(headers);
    Object.assign(options, { method: "PATCH", body: "changed" });
    for (const each of call) if (each instanceof Request) each.headers.set("x-user", "cy");
    if (aborts) stop.abort("late");
  }
  return { call, replies, change };
}

/** Returns what the caller and the server saw. */
async function observe(send, api, { call, replies, change }) {
  api.replies.splice(0, Infinity, ...replies);
  const pending = send(...call);
  change();
  const result = await pending.then(
    async (response) => [response.status, response.url, response.redirected, [...response.headers], await response.text()],
    (error) => [String(error)],
  );
  const received = JSON.stringify([api.heads.splice(0), api.bodies.splice(0)]);
  return { result, received: received.replace(/formdata-undici-\d+/g, "boundary") };
}

const reading = { key: async (request) => `read ${(await request.text()).length}`, cost: (request) => request.method.length - 3 };
for (const [name, library, options] of [
  ["the global fetch", globalThis, {}],
  ["the global fetch, with functions that read the request", globalThis, reading],
  ["another library", undici, { fetch: undici.fetch }],
  ["another library, with functions that read the request", undici, { fetch: undici.fetch, ...reading }],
]) {
  test(`generated requests through ${name}`, async (context) => {
    const [api, paced, outcomes] = [await startApi(context), pace(options), new Set()];
    for (let seed = 0; seed < 200; seed++) {
      const plain = await observe(library.fetch, api, generate(seed, api, library));
      assert.deepEqual({ seed, ...(await observe(paced, api, generate(seed, api, library))) }, { seed, ...plain });
      outcomes.add(plain.result[0]);
    }
    assert.ok(outcomes.size >= 8, [...outcomes].join());
  });
}

test("a relative URL is paced, and resolved against the page at the time of the call", async (context) => {
  const [limiter, fetch] = [new Limiter("sliding 5/day"), async (url) => url];
  assert.equal(await pace({ fetch }, limiter)("items"), "items");
  globalThis.document = { baseURI: "https://app.example/shop/" };
  context.after(() => delete globalThis.document);
  const pending = pace({ fetch }, limiter)("items");
  globalThis.document.baseURI = "https://app.example/cart/";
  assert.deepEqual([await pending, limiter.remaining("app.example:443"), limiter.stats().allowed], ["https://app.example/shop/items", 4, 2]);
});

test("a mock that replaces the global later gets the call as it was made", async (context) => {
  const [api, paced, reply] = [await startApi(context), pace({ maxPauseMs: 1000 }), { ok: true }];
  const { mock } = context.mock.method(globalThis, "fetch", async () => reply);
  const init = { headers: { a: "b" }, next: { revalidate: 5 } };
  assert.deepEqual(await Promise.all([paced(api.url), paced(api.url, init)]), [reply, reply]);
  assert.deepEqual(mock.calls.map((call) => call.arguments), [[api.url, undefined], [api.url, init]]);
});

for (const [name, wrap] of [
  ["a wrapper", (paced) => (...call) => paced(...call)],
  ["an async wrapper that rebuilds the request", (paced) => (...call) => nextTurn().then(() => paced(new Request(...call)))],
  ["a second paced client", (paced) => pace({ fetch: paced })],
]) {
  test(`${name} around the paced client can be the global`, async (context) => {
    const [api, limiter] = [await startApi(context), new Limiter("sliding 9/day")];
    context.mock.method(globalThis, "fetch", wrap(pace({}, limiter)));
    const send = (body) => fetch(api.url, { method: "POST", body });
    await Promise.all(["a", "b"].map(send)), await send("c");
    assert.deepEqual([api.bodies.toSorted(), limiter.remaining(api.key)], [["a", "b", "c"], 6]);
  });
}

test("a global wrapper that awaits the paced client runs once for each call, with the option fetch", async (context) => {
  const [api, paced, wrapped] = [await startApi(context), pace({ fetch }), []];
  const original = globalThis.fetch;
  context.after(() => (globalThis.fetch = original));
  globalThis.fetch = async (url, { body }) => {
    wrapped.push(body);
    await nextTurn();
    return await paced(url, { method: "POST", body: `${body}!` });
  };
  await Promise.all(["a", "b"].map((body) => fetch(api.url, { body })));
  assert.deepEqual([wrapped, api.bodies.toSorted()], [["a", "b"], ["a!", "b!"]]);
});
