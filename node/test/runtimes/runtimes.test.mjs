// The vectors in other runtimes. Each selects the build by its own conditions.
import assert from "node:assert/strict";
import { EdgeRuntime } from "edge-runtime";
import { build } from "esbuild";
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, test } from "node:test";
import { promisify } from "node:util";
import { chromium } from "playwright-core";
import { LEAST_STEPS, vectors } from "../support/builds.mjs";
import { startRedis } from "../support/redis.mjs";
import { compileFor, compiled, wasmModules } from "../support/wasm-parts.mjs";
import { startMiniflare } from "./workerd.mjs";

const run = promisify(execFile);
const modules = join(import.meta.dirname, "node_modules");
// Inside node_modules, so that every runtime finds the installed packages.
const folder = join(modules, ".programs");
rmSync(folder, { recursive: true, force: true });
mkdirSync(folder);
after(() => rmSync(folder, { recursive: true, force: true }));

writeFileSync(join(folder, "vectors.json"), JSON.stringify(vectors));
writeFileSync(join(folder, "replayed.mjs"), `
  import { replay } from "../../../support/replay.mjs";
  import vectors from "./vectors.json";
  export const replayed = (api) => JSON.stringify(replay(api, vectors));
`);

/** Writes a program and bundles its imports. The package itself is bundled only if there are conditions. */
async function bundle(name, program, conditions) {
  const entry = join(folder, `${name}.entry.mjs`);
  writeFileSync(entry, program);
  const outfile = join(folder, `${name}.mjs`);
  const external = conditions === undefined ? ["ratelimit-rs"] : ["*.wasm"];
  await build({
    entryPoints: [entry], outfile, bundle: true, format: "esm", platform: "neutral", external, logLevel: "warning",
    ...(conditions === undefined ? {} : { conditions }),
  });
  return outfile;
}

function verify(context, said, native) {
  const { failures, warnings, ...ran } = JSON.parse(said);
  context.diagnostic(JSON.stringify(ran));
  assert.deepEqual(failures.slice(0, 10), []);
  assert.ok(ran.steps >= LEAST_STEPS, `${ran.steps} steps ran, of at least ${LEAST_STEPS}`);
  assert.equal(ran.native, native, native ? "the addon decides" : "wasm decides");
}

/** Returns the results, and whether the addon was used: only it can share a limiter. */
const PROGRAM = `
  import * as api from "ratelimit-rs";
  import { replayed } from "./replayed.mjs";
  function native() {
    try { return Number.isInteger(new api.Limiter("1/s").share().ratelimit); }
    catch (error) { if (error.code !== "unsupported") throw error; return false; }
  }
  const said = () => JSON.stringify({ ...JSON.parse(replayed(api)), native: native() });
`;

for (const [name, native, ...command] of [
  ["Bun", true, "bun", "run"],
  // Without permissions, so it cannot read files or use the network.
  ["Deno", false, "deno", "run", "--no-prompt", "--node-modules-dir=manual"],
]) {
  test(`${name} gives the results of the vectors`, async (context) => {
    const program = await bundle(name, `${PROGRAM}; console.log(said());`);
    const [runtime, ...flags] = command;
    const options = { maxBuffer: 1 << 26, cwd: folder };
    const { stdout } = await run(join(modules, ".bin", runtime), [...flags, program], options);
    verify(context, stdout, native);
  });
}

// Deno uses WebAssembly, which has no I/O thread.
test("Bun sends the checks of a busy event loop to Redis, in order", async (context) => {
  const redis = await startRedis();
  context.after(() => redis.server.kill("SIGKILL"));
  const program = join(folder, "busy.mjs");
  writeFileSync(program, `
    import { shared } from "ratelimit-rs";
    import * as busy from "../../../support/busy-loop.mjs";
    await busy.callsOfOneKeyStayInOrder(shared, "${redis.url}");
    await busy.checksLeaveWhileTheLoopIsBlocked(shared, "${redis.url}");
    console.log("done");
  `);
  assert.equal((await run(join(modules, ".bin/bun"), ["run", program], { cwd: folder })).stdout, "done\n");
});

test("workerd gives the results of the vectors, and a limiter is made while the worker loads", async (context) => {
  const worker = `${PROGRAM}
    const made = new api.Limiter("2/minute");
    const slow = new api.Limiter("bucket 1 + 5/second");
    let refused;
    // A call that needs the time throws, and must not read a wrong time for later.
    try { made.checkMany(Array(100).fill("bob")); } catch (error) { refused = error.message; }
    export default {
      async fetch(request) {
        const { pathname } = new URL(request.url);
        if (pathname === "/vectors") return new Response(said());
        if (pathname === "/wait") return Response.json(await slow.consume("ada", { timeoutMs: 60_000 }));
        const before = Date.now();
        const decisions = [1, 2, 3].map(() => made.check("ada"));
        return Response.json({ before, decisions, refused });
      },
    };
  `;
  const main = await bundle("worker", worker, ["workerd", "import"]);
  const miniflare = startMiniflare({
    modules: [
      { type: "ESModule", path: "worker.mjs", contents: readFileSync(main, "utf8") },
      ...wasmModules,
    ],
    compatibilityDate: "2026-04-01",
  });
  try {
    await miniflare.ready;
    const ask = async (path) => (await miniflare.dispatchFetch(`http://worker${path}`)).text();
    const { before, decisions, refused } = JSON.parse(await ask("/"));
    assert.match(refused, /global scope/);
    assert.ok(decisions.filter(({ allowed }) => allowed).length >= 2 && decisions[0].kind === "allowed");
    const { atMs } = decisions[0];
    assert.ok(Math.abs(atMs - before) < 60_000, `${atMs} is about the time of the request, ${before}`);
    // A timer ends with its request, so those that wait longer must not need it.
    const waited = await Promise.all(Array.from({ length: 4 }, () => ask("/wait")));
    assert.deepEqual(waited.map((decision) => JSON.parse(decision).allowed), [true, true, true, true]);
    verify(context, await ask("/vectors"), false);
  } finally {
    await miniflare.dispose();
  }
});

test("the edge runtime gives the results of the vectors", async (context) => {
  const bundled = await build({
    stdin: { contents: `${PROGRAM}; globalThis.said = said;`, resolveDir: folder },
    bundle: true, write: false, format: "iife", platform: "neutral", conditions: ["edge-light", "import"],
    plugins: [compiled], logLevel: "warning",
  });
  const runtime = new EdgeRuntime();
  compileFor(runtime);
  runtime.evaluate(bundled.outputFiles[0].text);
  verify(context, runtime.evaluate("said()"), false);
});

const browser = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"].find(existsSync);

async function inChromium(context) {
  const page = await bundle("page", `${PROGRAM}; globalThis.said = said;`, ["browser", "import"]);
  const server = createServer((request, response) => {
    const script = request.url === "/page.mjs";
    response.setHeader("content-type", script ? "text/javascript" : "text/html");
    response.end(script ? readFileSync(page) : "<!doctype html><script type=module src=/page.mjs></script>");
  });
  await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
  const args = ["--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking"];
  const chrome = await chromium.launch({ executablePath: browser, args });
  try {
    const tab = await chrome.newPage();
    await tab.goto(`http://127.0.0.1:${server.address().port}/`);
    await tab.waitForFunction("globalThis.said !== undefined", undefined, { timeout: 120_000 });
    verify(context, await tab.evaluate("globalThis.said()"), false);
  } finally {
    await chrome.close();
    server.close();
  }
}

if (browser) test("Chromium gives the results of the vectors", inChromium);
else console.error("NOT RUN: the vectors in a browser, which needs chromium");
