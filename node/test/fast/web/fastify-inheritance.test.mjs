// Each option that the limit of a Fastify route inherits from the plugin.
import assert from "node:assert/strict";
import { test } from "node:test";
import Fastify from "fastify";
import { onWarning } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/fastify";
import { deadlineMs } from "../../support/time.mjs";

const PREFLIGHT = {
  method: "OPTIONS",
  headers: { origin: "http://shop.test", "access-control-request-method": "GET" },
};
const from = (...addresses) => addresses.map((remoteAddress) => ({ remoteAddress }));
const TWO_CLIENTS = from("192.0.2.1", "192.0.2.2");
const TWICE = [{}, {}];
const clock = () => 0;

onWarning(() => {});

/** Sends requests to a route with its own limit. Returns the status and the headers of the last response. */
async function lastResponse(plugin, own, requests) {
  const app = await Fastify().register(rateLimit, plugin);
  app.all("/", { config: { rateLimit: own } }, async () => "hello");
  let response;
  for (const request of requests) response = await app.inject({ url: "/", ...request });
  return { status: response.statusCode, ...response.headers };
}

for (const [option, plugin, requests, field, expected] of [
  ["key", { key: () => "ada" }, TWO_CLIENTS, "status", 429],
  ["keyGenerator", { keyGenerator: () => "ada" }, TWO_CLIENTS, "status", 429],
  ["ipv6Subnet", { ipv6Subnet: 32 }, from("2001:db8:1::1", "2001:db8:2::1"), "status", 429],
  ["lockoutMs", { lockoutMs: 900_000 }, TWICE, "retry-after", "900"],
  ["maxIdentities", { maxIdentities: 1, saturatedStatus: 429 }, TWO_CLIENTS, "status", 429],
  ["saturatedStatus", { maxIdentities: 1, saturatedStatus: 503 }, TWO_CLIENTS, "status", 503],
  ["clock", { clock: () => 43_000 }, TWICE, "retry-after", "17"],
  [
    "hook",
    { hook: "preHandler", skip: ({ body }) => body?.isFree },
    [{}, { method: "POST", payload: { isFree: true } }],
    "status",
    200,
  ],
  ["skip", { skip: () => true }, TWICE, "status", 200],
  ["onDenied", { onDenied: (_, reply) => reply.code(418).send() }, TWICE, "status", 418],
  ["onMissingKey", { key: () => null, onMissingKey: "deny" }, [{}], "status", 403],
  ["countPreflight", { countPreflight: true }, [PREFLIGHT, PREFLIGHT], "status", 429],
  ["fields", { fields: "legacy" }, [{}], "x-ratelimit-limit", "1"],
]) {
  test(`a route inherits ${option} from a plugin with max`, async () => {
    for (const own of [{ max: 1 }, "1/minute"]) {
      const response = await lastResponse({ max: 9, clock, ...plugin }, own, requests);
      assert.equal(response[field], expected, JSON.stringify(own));
    }
  });
}

test("a route inherits max or timeWindow, whichever it lacks", async () => {
  const policyOf = async (own) => (await lastResponse({ max: 9, timeWindow: 7000 }, own, [{}]))["ratelimit-policy"];
  assert.equal(await policyOf({ max: 2 }), '"default";q=2;w=7');
  assert.equal(await policyOf({ timeWindow: 3000 }), '"default";q=9;w=3');
});

test("a route's own lockoutMs replaces the plugin's", async () => {
  const response = await lastResponse({ max: 9, lockoutMs: 900_000, clock }, { max: 1, lockoutMs: 300_000 }, TWICE);
  assert.equal(response["retry-after"], "300");
});

test("a route does not inherit lockoutMs from a plugin with limit", async () => {
  const response = await lastResponse({ limit: "9/minute", lockoutMs: 900_000 }, { limit: "1/minute", clock }, TWICE);
  assert.equal(response["retry-after"], "60");
});

for (const [form, plugin] of Object.entries({ "with max": { max: 9 }, "without a limit": {} })) {
  const statusOf = async (options, requests) =>
    (await lastResponse({ ...plugin, ...options }, "1/366d", requests)).status;

  test(`a route inherits enabled from a plugin ${form}`, async () => {
    assert.equal(await statusOf({ enabled: false }, TWICE), 200);
  });

  test(`a route inherits store and refusalMemoryMs from a plugin ${form}`, async () => {
    const counts = [2, 1];
    assert.equal(await statusOf({ store: () => counts.shift(), refusalMemoryMs: 0, deadlineMs }, TWICE), 200);
    assert.deepEqual(counts, []);
  });

  test(`a route inherits onStoreError and deadlineMs from a plugin ${form}`, async () => {
    const warnings = [];
    onWarning(({ message }) => warnings.push(message));
    assert.equal(
      await statusOf({ store: () => new Promise(() => {}), onStoreError: "deny", deadlineMs: 7 }, [{}]),
      429,
    );
    assert.match(warnings.join(), /no answer after 7 ms/);
  });
}
