// A process warns when an edit of its policy string has left counters behind.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { startRedis } from "../support/redis.mjs";

const [OLD, NEW] = ["fixed 100/minute; fixed 10000/month", "fixed 200/minute; fixed 10000/month"];
const directory = mkdtempSync(join(tmpdir(), "ratelimit-"));
const { url, server } = await startRedis();
after(() => {
  server.kill("SIGKILL");
  rmSync(directory, { recursive: true, force: true });
});

/** Runs code in a fresh process, with options in `where`, and returns its log. */
function run(where, code) {
  const start = `import { Limiter, shared } from "ratelimit-rs"; import { rateLimit } from "ratelimit-rs/fetch";
    const where = ${JSON.stringify({ ...where, deadlineMs: 60_000 })};`;
  const options = { cwd: import.meta.dirname, encoding: "utf8" };
  const { status, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", start + code], options);
  assert.equal(status, 0, stderr);
  return stderr;
}

function assertWarnsOfEdit(where, open) {
  assert.equal(run(where, `await ${open}("${OLD}", where).check("ada");`), "");
  const [warning, ...rest] = run(where, `await ${open}("${NEW}", where).check("ada");`).trim().split("\n");
  assert.ok(warning.endsWith(`write shared("${OLD}", ...).withLimits("${NEW}")`) && rest.length === 0, warning);
}

for (const store of process.platform === "linux" ? [url, `file://${directory}`] : [url]) {
  const kind = store.split(":")[0];
  test(`an edit warns in ${kind}`, () => assertWarnsOfEdit({ name: "edit", store }, "shared"));

  test(`a plan function may return several policy strings in ${kind}`, () => {
    const where = { name: "plans", store };
    const serve = (plans) => `const app = rateLimit((_, plan) => plan, { ...where, key: () => "ada" })(() => new Response());
      for (const plan of ${JSON.stringify(plans)}) await app(new Request("http://site/"), plan);`;
    assert.equal(run(where, serve([OLD, NEW])) + run(where, serve([NEW])), "");
    assert.ok(run(where, `await shared("${NEW}", where).check("ada");`).includes(OLD));
  });
}

if (process.platform === "linux") {
  test("an edit warns with path", () => assertWarnsOfEdit({ name: "path", path: directory }, "new Limiter"));
}
