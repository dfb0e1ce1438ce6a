// Requests for which `keyGenerator` returns nothing, in the frameworks whose usual library has that option.
import assert from "node:assert/strict";
import { test } from "node:test";
import Fastify from "fastify";
import { rateLimit as plugin } from "ratelimit-rs/fastify";
import { frameworks, start, statuses } from "../../support/servers.mjs";
import { expectWarnings, warnings } from "../../support/web-warnings.mjs";

const TWO = "sliding 2/day";
const [SHARED, UNLIMITED, DENIED] = [
  [200, 200, 429],
  [200, 200, 200],
  [403, 403, 403],
];
const keyGenerator = () => undefined;
const preflight = { method: "OPTIONS", headers: ["origin", "http://a.test", "access-control-request-method", "PUT"] };

for (const name of ["Express 5", "Hono"]) {
  const startWith = (context, ...given) => start(context, name, () => [{ path: "/", limits: [given] }]);

  test(`${name}: requests without a key share a counter, unless onMissingKey says otherwise`, async (context) => {
    for (const [limit, options, expected] of [
      [TWO, { keyGenerator }, SHARED],
      [TWO, { keyGenerator: async () => null }, SHARED],
      [() => TWO, { keyGenerator }, SHARED],
      [() => ({ limit: TWO, keyGenerator }), {}, SHARED],
      [TWO, { keyGenerator, onMissingKey: "allow" }, UNLIMITED],
      [TWO, { keyGenerator, onMissingKey: "deny" }, DENIED],
      [() => ({ limit: TWO, keyGenerator }), { onMissingKey: "deny" }, DENIED],
      [() => ({ limit: TWO, onMissingKey: "deny" }), { keyGenerator }, DENIED],
    ]) {
      const app = await startWith(context, limit, options);
      assert.deepEqual(await statuses(app, "/", 3), expected, `${limit} ${JSON.stringify(options)}`);
    }
    // The warning about an empty key comes once in a process.
    assert.ok(warnings.every(({ code }) => code === "empty_key"));
  });

  test(`${name}: the option key leaves such requests unlimited, also in a plan`, async (context) => {
    const key = () => undefined;
    for (const given of [
      [TWO, { key }],
      [() => ({ limit: TWO, key }), { keyGenerator }],
    ]) {
      assert.deepEqual(await statuses(await startWith(context, ...given), "/", 3), UNLIMITED);
      expectWarnings(/^missing_key/);
    }
  });

  test(`${name}: preflights, which never have a user, stay out of that counter`, async (context) => {
    const app = await startWith(context, TWO, { keyGenerator });
    for (let sent = 0; sent < 3; sent++) assert.equal((await app.ask("/", preflight)).body, "hello");
    assert.deepEqual(await statuses(app, "/", 3), SHARED);
  });
}

const [ada, bob] = [() => "ada", () => "bob"];
const TWO_KEYS = /keyGenerator is given beside key, but a limit has only one key\. Remove one.* write key: undefined/;

for (const name of Object.keys(frameworks)) {
  test(`${name}: keyGenerator beside another key fails at startup`, async (context) => {
    const startWith = (options) => start(context, name, () => [{ path: "/", limits: [[TWO, options]] }]);
    await assert.rejects(startWith({ key: ada, keyGenerator: bob }), TWO_KEYS);
    for (const key of [ada, undefined]) {
      assert.deepEqual(await statuses(await startWith({ key, keyGenerator: ada }), "/", 3), SHARED);
    }
    const disabled = await startWith({ key: ada, keyGenerator: bob, enabled: false });
    assert.deepEqual(await statuses(disabled, "/", 3), UNLIMITED);
  });
}

test("Fastify with max: two keys fail even without a global limit, and one function in both options is one key", async () => {
  await assert.rejects(Fastify().register(plugin, { global: false, key: ada, keyGenerator: bob }).ready(), TWO_KEYS);
  for (const max of [2, (_request, _key) => 2]) {
    const app = await Fastify().register(plugin, { max, key: ada, keyGenerator: ada });
    app.get("/", async () => "");
    const found = [];
    for (let sent = 0; sent < 3; sent++) found.push((await app.inject("/")).statusCode);
    assert.deepEqual(found, SHARED);
  }
  expectWarnings();
});
