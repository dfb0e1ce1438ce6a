// How TypeScript, bundlers and package linters resolve the installed package.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { build as esbuild } from "esbuild";
import { publint } from "publint";
import { build as vite } from "vite";
import webpack from "webpack";
import { archives, modules, project } from "../support/project.mjs";
import { IMPORT, SAID } from "./program.mjs";

const run = promisify(execFile);

const TYPED = `
  import Default, { Limiter, ManualClock, fixedWindow, tokenBucket, slidingWindow, onWarning } from "ratelimit-rs";
  import type { Decision, Handle, Key, Kind, Options, Policy, Stats, Warning } from "ratelimit-rs";
  const clock: ManualClock = new ManualClock(5);
  const options: Options = { clock, maxIdentities: 10 };
  const policy: Policy = fixedWindow({ limit: 1, perSeconds: 60 });
  const limiter: Limiter = new Limiter([policy, tokenBucket({ capacity: 1, refillPerSecond: 1 })], options);
  const same: Default = new Default(slidingWindow({ limit: 3, windowMs: 1000 }), { clock: () => 5 });
  const keys: Key[] = ["a", new Uint8Array(1), ["a", new Uint8Array(1)]];
  const decision: Decision = limiter.check(keys[0]!, 2);
  const kind: Kind = decision.kind;
  const wait: number | null = decision.retryAfterMs;
  const many: Decision[] = same.checkMany(keys);
  const stats: Stats = limiter.stats();
  const handle: Handle = limiter.share();
  onWarning((warning: Warning) => console.log(warning.code, kind, wait, many, stats, handle));
  // @ts-expect-error a key cannot be a boolean
  limiter.check(true);
  // @ts-expect-error the length of the window is missing
  fixedWindow({ limit: 1 });
  // @ts-expect-error a bucket has one rate
  tokenBucket({ capacity: 1, refillPerSecond: 1, refill: 1, refillPeriodMs: 1 });
  tokenBucket({ ...tokenBucket({ capacity: 1, refillPerSecond: 1 }), capacity: 2 });
  // @ts-expect-error a decision is read-only
  decision.remaining = 5;
  { using ends = new Limiter("1/s"); ends.allow("a"); }
`;

/** Returns what a run of the compiler printed if it failed, or else the empty string. */
const errorsOf = (compiling) =>
  compiling.then(
    () => "",
    ({ stdout, stderr }) => stdout + stderr,
  );

test("strict TypeScript accepts the types in ES modules and CommonJS, resolved as by Node.js and by bundlers", async () => {
  const { folder, node } = await project({
    "module.mts": TYPED,
    "common.cts": TYPED,
    "bundled.ts": TYPED,
    "required.cts": 'import ratelimit = require("ratelimit-rs"); new ratelimit.Limiter("1/s").allow("a");',
    "wasm.mts": 'import { Limiter } from "ratelimit-rs/wasm"; new Limiter("1/s").allow("a");',
  });
  const tsc = join(modules, "typescript/bin/tsc");
  const strict = [
    "--noEmit",
    "--strict",
    "--exactOptionalPropertyTypes",
    "--skipLibCheck",
    "false",
    "--types",
    "",
    "--target",
    "es2022",
    "--lib",
    "es2022,dom",
  ];
  const node16 = ["--module", "node16", "--moduleResolution", "node16"];
  const bundler = ["--module", "esnext", "--moduleResolution", "bundler"];
  for (const [file, ...flags] of [
    ["module.mts", ...node16],
    ["common.cts", ...node16],
    ["required.cts", ...node16],
    ["wasm.mts", ...node16],
    ["module.mts", "--module", "nodenext"],
    ["bundled.ts", ...bundler],
  ]) {
    const failed = await errorsOf(node(tsc, ...strict, ...flags, join(folder, file)));
    assert.equal(failed, "", `${file} ${flags}`);
  }
});

test("TypeScript 5.2 accepts the types without skipLibCheck, in a project for Node.js", async () => {
  const subpaths = ["fetch", "concurrency", "testing", "wasm"].map((name) => `import "ratelimit-rs/${name}";`);
  const program = [...subpaths, TYPED].join("\n");
  const { folder, node } = await project({ "module.mts": program, "common.cts": program });
  const tsc = join(import.meta.dirname, "node_modules/typescript-oldest/bin/tsc");
  const flags = ["--noEmit", "--strict", "--target", "es2022", "--lib", "es2022", "--module", "node16"];
  // @types/node 26 itself needs TypeScript 5.6.
  symlinkSync(join(import.meta.dirname, "node_modules/node-types-oldest"), join(folder, "node"), "junction");
  const types = ["--typeRoots", folder, "--types", "node"];
  const failed = await errorsOf(node(tsc, ...flags, ...types, join(folder, "module.mts"), join(folder, "common.cts")));
  assert.equal(failed, "");
});

test("esbuild, vite and webpack bundle it for browsers, and the bundles work", async () => {
  const { folder, node } = await project({ "main.mjs": IMPORT });
  const entry = join(folder, "main.mjs");
  const outputs = {};
  outputs.esbuild = join(folder, "esbuild.mjs");
  await esbuild({ entryPoints: [entry], outfile: outputs.esbuild, bundle: true, format: "esm", platform: "browser" });
  outputs.vite = join(folder, "vite/main.mjs");
  const rollup = { input: entry, output: { entryFileNames: "main.mjs" } };
  await vite({
    root: folder,
    configFile: false,
    logLevel: "silent",
    build: { outDir: "vite", rollupOptions: rollup },
  });
  outputs.webpack = join(folder, "webpack/main.mjs");
  const stats = await promisify(webpack)({
    context: folder,
    entry,
    mode: "production",
    target: ["web", "es2022"],
    experiments: { outputModule: true },
    output: { path: join(folder, "webpack"), filename: "main.mjs", module: true },
  });
  assert.equal(stats.hasErrors(), false, stats.toString());
  for (const [name, output] of Object.entries(outputs)) {
    const { stdout, stderr } = await node(output);
    assert.deepEqual([stdout, stderr], [SAID, ""], name);
  }
});

test("a bundle for Node.js without the addon uses WebAssembly", async () => {
  const { folder, node } = await project({ "main.mjs": IMPORT });
  const outfile = join(folder, "alone.mjs");
  await esbuild({ entryPoints: [join(folder, "main.mjs")], outfile, bundle: true, format: "esm", platform: "node" });
  rmSync(join(folder, "node_modules"), { recursive: true });
  const { stdout, stderr } = await node(outfile);
  assert.equal(stdout, SAID);
  assert.match(stderr, /uses WebAssembly/);
});

test("publint and arethetypeswrong find no problem", async () => {
  const { messages } = await publint({ pkgDir: join(modules, "ratelimit-rs"), strict: true, pack: false });
  assert.deepEqual(
    messages.map(({ code, args }) => [code, args]),
    [],
  );
  const attw = join(import.meta.dirname, "node_modules/.bin/attw");
  const settings = { maxBuffer: 1 << 26 };
  const { stdout } = await run(attw, ["--format", "json", "--no-definitely-typed", archives.package], settings);
  const { analysis } = JSON.parse(stdout);
  const web = ["express", "fastify", "koa", "hono", "fetch", "next", "nest", "cloudflare"].map((name) => `./${name}`);
  assert.deepEqual(
    Object.keys(analysis.entrypoints).toSorted(),
    [
      ".",
      ...web,
      "./concurrency",
      "./testing",
      "./prometheus",
      "./opentelemetry",
      "./package.json",
      "./wasm",
    ].toSorted(),
  );
  assert.deepEqual(analysis.problems, []);
});
