// The quotas of examples/plans that reset at a customer's local midnight: each day, and on their billing day.
import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { transformSync } from "esbuild";
import express from "express";
import { setClock } from "ratelimit-rs/testing";
import { changed, readExample } from "../../support/manual.mjs";
import { served } from "../../support/servers.mjs";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const REDIS = '"redis://127.0.0.1:6379"';
// How far each zone's clocks go back. Santiago and Havana change them at midnight, and Nuuk an hour before.
const SHIFT_MS = {
  "America/Los_Angeles": HOUR_MS,
  "America/Santiago": HOUR_MS,
  "America/Havana": HOUR_MS,
  "America/Nuuk": HOUR_MS,
  "Europe/Berlin": HOUR_MS,
  "Australia/Sydney": HOUR_MS,
  "Australia/Lord_Howe": 30 * MINUTE_MS,
  "Asia/Kathmandu": 0,
  "Pacific/Kiritimati": 0,
};
// The days that a month can lack, and those on which these zones change their clocks in 2027.
const BILLING_DAYS = [1, 3, 4, 5, 7, 14, 28, 29, 30, 31];

const folder = join(import.meta.dirname, "../node_modules/.plans-local-quotas");
mkdirSync(folder, { recursive: true });
after(() => rmSync(folder, { recursive: true, force: true }));

function load(name, source) {
  const file = join(folder, `${name}.mjs`);
  writeFileSync(file, transformSync(source, { loader: "ts" }).code);
  return import(pathToFileURL(file));
}

const inMemory = (name) => load(name, changed(readExample(`plans/${name}.ts`), REDIS, '"memory://"'));
const { quotaOf, byBillingDay } = await inMemory("billing_day");
const { checkExport } = await inMemory("local_midnight");

/** Gives the examples and their limiters one clock, and returns the function that sets it. */
function freezeTime(context) {
  context.mock.timers.enable({ apis: ["Date"] });
  context.after(setClock());
  return (nowMs) => context.mock.timers.setTime(nowMs);
}

/** Returns the first instants of the billing dates from January 2027 to March 2028, which include a leap day. */
function periodStarts(billingDay, timeZone) {
  const format = new Intl.DateTimeFormat("en", { timeZone, day: "numeric" });
  return Array.from({ length: 15 }, (_, month) => {
    const day = Math.min(billingDay, new Date(Date.UTC(2027, month + 1, 0)).getUTCDate());
    // A search shares no arithmetic with the example.
    let atMs = Date.UTC(2027, month, day) - 15 * HOUR_MS;
    while (Number(format.format(atMs)) !== day) atMs += 15 * MINUTE_MS;
    return atMs;
  });
}

for (const [timeZone, shiftMs] of Object.entries(SHIFT_MS)) {
  test(`a billing period in ${timeZone} has exact waits, and forgets only once a year`, async (context) => {
    const setTime = freezeTime(context);
    for (const billingDay of BILLING_DAYS) {
      const checkAt = (nowMs) => {
        setTime(nowMs);
        return quotaOf({ perMonth: 1, billingDay, timeZone }).check("acme");
      };
      const starts = periodStarts(billingDay, timeZone);
      const forgotten = [];
      for (const [index, end] of starts.slice(1).entries()) {
        const start = starts[index];
        assert.ok((await checkAt(start)).allowed);
        let countedFrom = start;
        const { retryAfterMs } = await checkAt(start);
        if (retryAfterMs !== end - start) {
          countedFrom += retryAfterMs;
          forgotten.push([retryAfterMs, (end - start) % (24 * HOUR_MS)]);
          assert.ok(!(await checkAt(countedFrom - 1)).allowed);
          assert.ok((await checkAt(countedFrom)).allowed);
        }
        for (let nowMs = countedFrom; nowMs < end; nowMs += 97 * HOUR_MS) {
          assert.equal((await checkAt(nowMs)).retryAfterMs, end - nowMs, `day ${billingDay}, at ${nowMs}`);
        }
        assert.equal((await checkAt(end - 1)).retryAfterMs, 1);
      }
      // It forgets as much as the clocks go back, in the period that is longer by that much.
      assert.deepEqual(forgotten, shiftMs > 0 ? [[shiftMs, shiftMs]] : [], `day ${billingDay}`);
    }
  });
}

test("Retry-After ends on the billing day, and a changed plan keeps the usage", async (context) => {
  const user = { id: "acme", perMonth: 1, billingDay: 15, timeZone: "America/Los_Angeles" };
  const app = express().use((request, _, next) => {
    request.user = user;
    next();
  });
  const server = await served(context, createServer(app.use(byBillingDay, (_, response) => response.end())));
  freezeTime(context)(Date.parse("2027-03-12T00:00-08:00"));
  for (const perMonth of [1, 2]) {
    user.perMonth = perMonth;
    const [allowed, denied] = [await server.ask("/"), await server.ask("/")];
    assert.deepEqual([allowed.status, allowed.headers["ratelimit-policy"]], [200, `"quota";q=${perMonth}`]);
    assert.equal(denied.headers["retry-after"], String(71 * 3600));
  }
});

async function exportsAllowed(timeZone) {
  const decisions = await Promise.all(Array.from({ length: 11 }, () => checkExport("ada", timeZone)));
  return decisions.filter(({ allowed }) => allowed).length;
}

for (const [timeZone, start, hours] of [
  ["Europe/Berlin", "2027-10-30T22:00Z", 25],
  ["Europe/Berlin", "2027-03-27T23:00Z", 23],
  ["Australia/Adelaide", "2027-04-03T13:30Z", 25],
  ["America/Santiago", "2027-09-04T04:00Z", 24], // The next midnight is skipped.
]) {
  test(`a daily quota lasts for a day of ${hours} hours in ${timeZone}`, async (context) => {
    const setTime = freezeTime(context);
    const midnightMs = Date.parse(start) + hours * HOUR_MS;
    setTime(Date.parse(start));
    assert.equal(await exportsAllowed(timeZone), 10);
    for (const leftMs of [hours * HOUR_MS, 12 * HOUR_MS, 1]) {
      setTime(midnightMs - leftMs);
      const { allowed, retryAfterMs, resetAfterMs } = await checkExport("ada", timeZone);
      assert.deepEqual([allowed, retryAfterMs, resetAfterMs], [false, leftMs, leftMs]);
    }
    setTime(midnightMs);
    assert.equal(await exportsAllowed(timeZone), 10);
  });
}

test("a daily quota that fails closed does not wait for midnight", async (context) => {
  const failing = 'redisThrough(() => Promise.reject(new Error("down"))), onStoreError: "deny"';
  const source = changed(readExample("plans/local_midnight.ts"), REDIS, failing);
  const down = await load("down", `import { redisThrough } from "ratelimit-rs";\n${source}`);
  freezeTime(context);
  assert.equal((await down.checkExport("ada", "UTC")).retryAfterMs, 1000);
});
