// `pacedFetch` locks a stream only in Node.js, because another runtime can forget the length of a locked body.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { COMPLETION, startApi } from "../support/paced-api.mjs";

const modules = join(import.meta.dirname, "node_modules");
const FILE = JSON.stringify(COMPLETION);

for (const [runtime, ...flags] of [
  ["bun", "run"],
  ["deno", "run", "--no-prompt", "--allow-net=127.0.0.1", "--node-modules-dir=manual"],
]) {
  test(`in ${runtime}, a paced upload of a download keeps its Content-Length`, async (context) => {
    const api = await startApi(context, [200, { "content-length": FILE.length }]);
    // Inside node_modules, so that the program finds the installed package.
    const cwd = mkdtempSync(join(modules, ".paced-upload-"));
    context.after(() => rmSync(cwd, { recursive: true }));
    writeFileSync(
      join(cwd, "upload.mjs"),
      `import { Limiter, pacedFetch } from "ratelimit-rs";
      const paced = pacedFetch(new Limiter("5/day"), { timeoutMs: 0 });
      const { body } = await fetch("${api.url}");
      await paced("${api.url}", { method: "PUT", body, duplex: "half" });`,
    );
    await promisify(execFile)(join(modules, ".bin", runtime), [...flags, "upload.mjs"], { cwd });
    assert.equal(api.bodies[1], FILE);
    assert.match(api.heads[1], new RegExp(`content-length ${FILE.length}`, "i"));
  });
}
