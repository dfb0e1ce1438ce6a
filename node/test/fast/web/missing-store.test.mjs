// The warning about a limit without a store, inside one whose store is shared between processes.
import assert from "node:assert/strict";
import { test } from "node:test";
import Fastify from "fastify";
import { Limiter, shared, swapStore } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit } from "ratelimit-rs/fastify";
import { frameworks, start, statuses } from "../../support/servers.mjs";
import { table } from "../../support/swap-table.mjs";
import { deadlineMs } from "../../support/time.mjs";
import { expectWarnings } from "../../support/web-warnings.mjs";

const FIVE = "sliding 5/day";
const key = () => "ada";
const store = swapStore(table().functions);
const inStore = () => ({ name: "api", store, deadlineMs });
const warningFor = (limit) =>
  new RegExp(`^not_inherited: the limit "${limit}" has no store.*"api".*store: "memory://", name: `);

for (const name of Object.keys(frameworks)) {
  test(`${name}: a limit warns once if only its outer limit has a shared store`, async (context) => {
    const site = [shared("999/day", inStore()), { key }];
    const rows = [
      [site, FIVE, {}, warningFor(FIVE)],
      [site, FIVE, { name: "login", store: undefined }, warningFor("login")],
      [site, () => FIVE, {}],
      [site, FIVE, { name: "login", store: "memory://" }],
      [site, FIVE, { enabled: false }],
      [site, FIVE, { dryRun: true }],
      [site, "0/day", {}],
      [site, new Limiter(FIVE), {}],
      [site, concurrency(5), {}],
      [["999/day", { key }], FIVE, {}],
      [[shared("999/day", { name: "api", store: "memory://" }), { key }], FIVE, {}],
    ];
    const app = await start(context, name, () =>
      rows.map(([outer, limit, options], index) => ({
        path: `/${index}`,
        limits: [outer, [limit, { key, ...options }]],
      })),
    );
    for (const [index, [, , , ...expected]] of rows.entries()) {
      await statuses(app, `/${index}`, 2);
      expectWarnings(...expected);
    }
  });
}

test("Fastify: a plan's view warns only of a store that the route itself was given", async () => {
  const quota = new Limiter("sliding 9/day");
  const limit = () => quota.withLimits(FIVE);
  const app = await Fastify().register(rateLimit, { limit: "999/day", ...inStore(), onStoreError: "local" });
  app.get("/inherited", { config: { rateLimit: { limit } } }, async () => "hello");
  app.get("/own", { config: { rateLimit: { limit, store: "memory://" } } }, async () => "hello");
  await app.inject("/inherited");
  expectWarnings();
  await app.inject("/own");
  expectWarnings(/^ignored_option: store/);
});

test("Fastify: a route that inherits the store does not warn", async () => {
  const app = await Fastify().register(rateLimit, { limit: "999/day", ...inStore() });
  app.get("/", { config: { rateLimit: FIVE } }, async () => "hello");
  assert.match((await app.inject("/")).headers.ratelimit, /"GET \/";a=4/);
  expectWarnings();
});
