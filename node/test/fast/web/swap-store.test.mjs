// The swap store in middleware, in plans and under the test helpers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock, shared, swapStore } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit } from "ratelimit-rs/fetch";
import { clearLimits, disableLimits, setClock } from "ratelimit-rs/testing";
import { frameworks, start, statuses } from "../../support/servers.mjs";
import { table } from "../../support/swap-table.mjs";
import { deadlineMs } from "../../support/time.mjs";
import { expectWarnings } from "../../support/web-warnings.mjs";

const ONCE = "sliding 1/day";
const optionsOver = ({ functions }) => ({ name: "site", store: swapStore(functions), deadlineMs });
const key = () => "ada";

async function statusesOf(limited, ...plans) {
  const found = [];
  for (const plan of plans) found.push((await limited(() => new Response())(new Request("http://site/"), plan)).status);
  return found;
}

for (const name of Object.keys(frameworks)) {
  test(`${name}: counts, refunds and resets in the store`, async (context) => {
    const options = optionsOver(table());
    const answer = async (url, request, [limit]) => {
      await limit[url.split("?")[1]]?.(request);
    };
    const app = await start(context, name, () => [
      { path: "/", limits: [["sliding 2/day", { ...options, key }]], answer },
    ]);
    for (const path of ["/", "/?reset", "/?refund"]) await app.ask(path);
    assert.deepEqual(await statuses(app, "/", 3), [200, 200, 429]);
    assert.equal(await shared("sliding 2/day", options).remaining("ada"), 0);
  });
}

test("plans use the middleware's store, or their own", async () => {
  const [outer, own] = [table(), table()];
  const limited = rateLimit((_, plan) => plan, { ...optionsOver(outer), key });
  const plan = { limit: ONCE, ...optionsOver(own) };
  assert.deepEqual(await statusesOf(limited, ONCE, ONCE, plan, plan), [200, 429, 200, 429]);
  assert.deepEqual([outer.rows.size, own.rows.size], [1, 1]);
});

test("a concurrency limit in middleware holds its lease in the store", async () => {
  const jobs = concurrency(1, optionsOver(table()));
  const handler = rateLimit(jobs, { key })(async () => Response.json(await jobs.inFlight("ada")));
  assert.equal(await (await handler(new Request("http://site/"))).json(), 1);
  await jobs.run("ada", () => {}, { timeoutMs: 60_000 });
});

test("clearLimits says that it cannot clear the store, and clears the other limits", async () => {
  const limits = [rateLimit(ONCE, { ...optionsOver(table()), key }), rateLimit(ONCE, { key })];
  for (const limited of limits) await statusesOf(limited, ONCE);
  await clearLimits({ everything: true });
  expectWarnings(/^not_cleared: clearLimits cannot clear a store/);
  assert.deepEqual(await Promise.all(limits.map((limited) => statusesOf(limited, ONCE))), [[429], [200]]);
});

test("disableLimits keeps calls from the store, and setClock leaves it on the real time", async () => {
  const database = table();
  const limiter = shared(ONCE, optionsOver(database));
  const enable = disableLimits({ everything: true });
  assert.deepEqual([(await limiter.check("ada")).allowed, database.calls.load], [true, 0]);
  enable();
  const [removeClock, beforeMs] = [setClock(new ManualClock(5)), Date.now()];
  assert.ok((await limiter.check("ada")).atMs >= beforeMs);
  removeClock();
});
