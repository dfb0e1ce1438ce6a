// The plans guide as one application, with its tenants' example. web-recipes.test.mjs runs each section alone.
import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { transformSync } from "esbuild";
import { ManualClock } from "ratelimit-rs";
import { setClock } from "ratelimit-rs/testing";
import { readExample, readManual } from "../../support/manual.mjs";
import { programOf } from "../../support/pages.mjs";
import { served, statuses } from "../../support/servers.mjs";

const ACME = { headers: [["x-api-key", "key-of-acme"]] };

const folder = join(import.meta.dirname, "../node_modules/.plans-guide");
mkdirSync(folder, { recursive: true });
after(() => rmSync(folder, { recursive: true, force: true }));
after(setClock(new ManualClock(0)));

function load(name, code) {
  const file = join(folder, `${name}.mjs`);
  writeFileSync(file, code.replaceAll("redis://127.0.0.1:6379", "memory://"));
  return import(pathToFileURL(file));
}

const { app } = await load("page", `${programOf(readManual("docs/guides/plans.md").blocks())}export { app };`);
const tenants = await load("tenants", transformSync(readExample("plans/tenant_buckets.ts"), { loader: "ts" }).code);
app.use("/search", tenants.byTenant);
app.use((_, response) => response.end());

for (const path of ["/api", "/usage", "/reports", "/search"]) {
  test(`a missing or unknown API key gets a 401 on ${path}`, async (context) => {
    const server = await served(context, createServer(app));
    const found = [];
    for (const options of [{}, { headers: [["x-api-key", "unknown"]] }, ACME]) {
      found.push((await server.ask(path, options)).status);
    }
    assert.deepEqual(found, [401, 401, 200]);
  });
}

test("a tenant's requests follow its setting", async (context) => {
  const server = await served(context, createServer(app));
  // The first setting replaces what earlier tests have used.
  await tenants.saveSetting("acme", { burst: 0, perMinute: 60 });
  for (const [burst, allowed] of [
    [3, 3],
    [5, 2],
    [4, 4],
  ]) {
    await tenants.saveSetting("acme", { burst, perMinute: 60 });
    assert.deepEqual(await statuses(server, "/search", allowed + 1, ACME), [...Array(allowed).fill(200), 429]);
  }
});
