// The vectors of limits over HTTP, through `src/http.ts`, which the middlewares use.
import assert from "node:assert/strict";
import { build } from "esbuild";
import { readFileSync, readdirSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { after, test } from "node:test";
import { assertParts } from "../support/instances.mjs";
import { here, addonPackage } from "../../build/platforms.mjs";
import { manifest } from "../../build/system.mjs";

const modules = join(import.meta.dirname, "../node_modules");
const bundled = join(modules, ".http.mjs");
const source = join(import.meta.dirname, "../../src");
const names = ["engine/engine", "loader/wasm", "loader/native", "http", "response-cache", "limiter/limiter", "engine/policy"];
await build({
  stdin: { contents: names.map((name) => `export * from "./${name}.js";`).join("\n"), resolveDir: source },
  outfile: bundled, bundle: true, format: "esm", target: "es2022", platform: "neutral", logLevel: "warning",
  loader: { ".wasm": "base64" }, define: { VERSION: JSON.stringify(manifest.version) },
});
after(() => rmSync(bundled));
const rust = await import(bundled);

const folder = join(import.meta.dirname, "../../../tests/vectors");
const files = readdirSync(folder).filter((file) => /^(calendar-)?http-\d+/.test(file));
const cases = files.flatMap((file) => JSON.parse(readFileSync(join(folder, file), "utf8")).cases);

const wasm = readFileSync(join(modules, "ratelimit-rs/dist/ratelimit.wasm"));
const engines = {
  wasm: () => rust.useWasm(new WebAssembly.Module(wasm)),
  native: () => rust.useAddon(createRequire(import.meta.resolve("ratelimit-rs"))(addonPackage(here))),
};

const bytes = ({ text, hex }) => (text === undefined ? Buffer.from(hex, "hex") : text);
const lines = (given) => given.map(bytes);
const policyOf = ({ algorithm, limit, window_ms: windowMs, capacity, refill, refill_period_ms: refillPeriodMs }) =>
  algorithm === "token_bucket" ? { algorithm, capacity, refill, refillPeriodMs } : { algorithm, limit, windowMs };

const decisionOf = (given) => given && ({
  kind: given.kind, allowed: given.kind === "allowed", policy: given.policy, limit: given.limit, remaining: given.remaining, cost: given.cost,
  resetAfterMs: given.reset_after_ms, retryAfterMs: given.retry_after_ms, atMs: given.at_ms, degraded: given.degraded,
  blocked: given.blocked,
});

const refusalIs = (refusal) =>
  refusal && { status: refusal.status, content_type: refusal.contentType, body: refusal.body };

function clientOf({ trusted_proxies: trustedProxies, forwarding_field: forwardingField, ipv6_prefix: ipv6Prefix }) {
  return rust.makeClient({ trustedProxies, forwardingField, ipv6Prefix });
}

const limitsOf = ({ limits }) => limits.map(({ policies, names, fields, saturated_status: saturatedStatus, decision }) => {
  const terms = rust.makeTerms(typeof policies === "string" ? policies : policies.map(policyOf), { names, fields, saturatedStatus });
  return { terms, decision: decisionOf(decision) };
});

const free = (limits) => limits.forEach(({ terms }) => rust.freeTerms(terms));

/** Returns the result for a vector; `undefined` for those that do not apply to JavaScript. */
function ask(question) {
  switch (question.type) {
    case "address": {
      if (question.ipv6_prefix < 32) return undefined;
      const maker = clientOf({ ipv6_prefix: question.ipv6_prefix });
      const { key } = rust.client(maker, bytes(question.text), []);
      return { key: key === "unknown" ? null : key };
    }
    case "client": {
      const maker = clientOf(question.options);
      const peer = question.peer ? bytes(question.peer) : "";
      const { key, untrustedField } = rust.client(maker, peer, lines(question.lines));
      return { key, untrusted_field: untrustedField };
    }
    case "header": {
      const key = rust.headerKey(lines(question.lines));
      if (key === null) return { key };
      const { text } = question.expect.key ?? {};
      return { key: typeof key === "string" && text !== undefined ? { text: key } : { hex: Buffer.from(key).toString("hex") } };
    }
    case "answer": {
      const limits = limitsOf(question);
      const { fields, refusal, warning } = rust.respond(limits, () => lines(question.accept));
      free(limits);
      return { fields, refusal: refusalIs(refusal), warning: warning || null };
    }
    case "missing_key":
      return { refusal: refusalIs(rust.missingKey(lines(question.accept))) };
    case "refund": {
      const { outcome } = question;
      const status = Number.isInteger(outcome) ? outcome : outcome === "refused_within" ? -1 : 0;
      return { refund: rust.refunds(question.refund_if, status) };
    }
  }
  return undefined;
}

/** Returns the result or the error. */
function outcome(question) {
  try {
    return ask(question);
  } catch ({ number: code, code: name, field }) {
    return { error: { code, name, field } };
  }
}

function wanted({ expect }) {
  if (expect.error === undefined) return expect;
  const { code, name, field } = expect.error;
  return { error: { code, name, field } };
}

test("an unknown option causes an error", () => {
  const told = (field, all) =>
    ({ name: "TypeError", code: "wrong_type", field, message: `unknown option ${field}; expected one of ${all}` });
  const client = told("trustedProxy", "trustedProxies, forwardingField, ipv6Prefix");
  assert.throws(() => rust.makeClient({ trustedProxy: 1 }), client);
  assert.throws(() => rust.makeTerms([], { name: ["site"] }), told("name", "names, fields, saturatedStatus"));
  for (const make of [rust.makeClient, (given) => rust.makeTerms([], given)]) {
    assert.throws(() => make(null), { name: "TypeError", code: "wrong_type", field: "options" });
  }
});

for (const [name, make] of Object.entries(engines)) {
  test(`the ${name} build gives the results of the vectors over HTTP`, (context) => {
    make();
    const counts = {};
    for (const question of cases) {
      const got = outcome(question);
      if (got === undefined) continue;
      counts[question.type] = (counts[question.type] ?? 0) + 1;
      assert.deepEqual(got, wanted(question), `${question.name}: ${question.why}`);
    }
    context.diagnostic(JSON.stringify(counts));
    assert.deepEqual(Object.keys(counts).sort(), ["address", "answer", "client", "header", "missing_key", "refund"]);
  });
}

const WAITS_MS = [0, 1, 1000, 1000.5, 1001, 2000, -1000, 2 ** 53 - 1, 1e20];
/** Other values for each field of a decision, including some that only a user's own limiter could return. */
const CHANGES = [
  ...["allowed", "denied", "saturated", "exceeds_limit"].map((kind) => ({ kind, allowed: kind === "allowed" })),
  ...[0, 1, 12, 1.5, -1, 2 ** 32].map((remaining) => ({ remaining })),
  ...WAITS_MS.map((resetAfterMs) => ({ resetAfterMs })),
  ...[...WAITS_MS, null].map((retryAfterMs) => ({ retryAfterMs })),
  ...[false, true].map((degraded) => ({ degraded, remaining: 0, resetAfterMs: 0, retryAfterMs: 0 })),
  ...[false, true].map((degraded) => ({ degraded, remaining: 0, resetAfterMs: 1000, retryAfterMs: 1000 })),
  { policy: 0 }, { policy: 1 }, { limit: 7 }, { cost: 2 }, { atMs: 1 },
];

/** Returns the requests that differ from this one in one limit, or in `Accept`. */
function neighborsOf(limits, accept) {
  const changed = limits.flatMap(({ terms, decision }, index) => {
    const others = decision === null ? [] : [null, ...CHANGES.map((change) => ({ ...decision, ...change }))];
    return others.map((other) => [limits.with(index, { terms, decision: other }), accept]);
  });
  const accepts = [[], ["text/html"], ["text/html", "*/*"], [Buffer.from("*/*")], ["42,47,42"], [Uint8Array.of(42, 47, 42)]];
  return [...changed, ...accepts.map((other) => [limits, other])];
}

test("a cached response is the core's, whichever requests came before", () => {
  const answers = cases.filter(({ type, expect }) => type === "answer" && expect.error === undefined);
  assert.ok(answers.length > 0);
  for (const question of answers) {
    const [limits, accept] = [limitsOf(question), lines(question.accept)];
    for (const [others, given] of [[limits, accept], ...neighborsOf(limits, accept)]) {
      assert.deepEqual(rust.respond(others, () => given), rust.formatResponse(others, () => given), question.name);
    }
    const { fields, refusal, warning } = rust.respond(limits, () => accept);
    assert.deepEqual({ fields, refusal: refusalIs(refusal), warning: warning || null }, question.expect, question.name);
    free(limits);
  }
});

/** Returns a function that gets the response to one limit's decision, and tells whether the core has formatted it. */
function watchedCache(context) {
  const terms = rust.makeTerms([{ algorithm: "fixed_window", limit: 9, windowMs: 1000 }], {});
  context.after(() => rust.freeTerms(terms));
  return (change, accept = "*/*") => {
    const denial = { kind: "denied", allowed: false, policy: 0, limit: 9, remaining: 0, cost: 1, resetAfterMs: 1, retryAfterMs: 1, atMs: 0 };
    const format = context.mock.fn(rust.formatResponse);
    const { refusal } = rust.cachedResponse([{ terms, decision: { ...denial, ...change } }], () => [accept], format);
    return { refusal, isFormatted: format.mock.callCount() > 0 };
  };
}

test("clients can neither grow the cache of denials nor evict a template", (context) => {
  const respond = watchedCache(context);
  const twice = (...given) => [respond(...given).isFormatted, respond(...given).isFormatted];
  const allowed = { kind: "allowed", allowed: true };
  assert.deepEqual(twice(allowed), [true, false]);
  assert.deepEqual(twice({}), [true, false]);
  assert.deepEqual(twice({}, "x".repeat(300)), [true, true]);
  for (let number = 0; number < 1000; number++) respond({}, `text/${number}`);
  assert.deepEqual(twice({}), [true, false]);
  assert.equal(respond({ ...allowed, remaining: 5 }).isFormatted, false);
});

test("a change to one client's refusal does not reach the next client", (context) => {
  const respond = watchedCache(context);
  const { refusal } = respond({});
  const { body } = refusal;
  refusal.body = "for Ada";
  assert.equal(respond({}).refusal.body, body);
});

test("wasm has needed no code of stores for this", () => assertParts(2));
