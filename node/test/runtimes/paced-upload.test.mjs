// `pacedFetch` locks a stream only in Node.js, because Bun and Deno forget the length of a body that has been locked.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { startApi } from "../support/paced-api.mjs";

const modules = join(import.meta.dirname, "node_modules");

for (const [runtime, ...flags] of [
  ["bun", "run"],
  ["deno", "run", "--no-prompt", "--allow-net=127.0.0.1", "--node-modules-dir=manual"],
]) {
  test(`in ${runtime}, a paced upload of a stream keeps its Content-Length`, async (context) => {
    const api = await startApi(context);
    // Inside node_modules, so that the program finds the installed package.
    const cwd = mkdtempSync(join(modules, ".paced-upload-"));
    context.after(() => rmSync(cwd, { recursive: true }));
    writeFileSync(
      join(cwd, "upload.mjs"),
      `import { Limiter, pacedFetch } from "ratelimit-rs";
      const paced = pacedFetch(new Limiter("5/day"), { timeoutMs: 0 });
      await paced("${api.url}", { method: "PUT", body: new Response("file").body, duplex: "half" });`,
    );
    await promisify(execFile)(join(modules, ".bin", runtime), [...flags, "upload.mjs"], { cwd });
    assert.deepEqual(api.bodies, ["file"]);
    assert.match(api.heads[0], /content-length 4/i);
  });
}
