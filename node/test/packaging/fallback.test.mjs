// Without the addon, Node.js reads the WebAssembly from a file of its own, which each tool has to find.
import assert from "node:assert/strict";
import { globSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { build as esbuild } from "esbuild";
import { build as vite } from "vite";
import webpack from "webpack";
import { archives, project } from "../support/project.mjs";
import { WITH_PARTS } from "./program.mjs";

const tool = (path) => join(import.meta.dirname, "node_modules", path);

const withEsbuild =
  (format) =>
  ({ folder }, outfile) =>
    esbuild({ entryPoints: [join(folder, "main.mjs")], outfile, bundle: true, format, platform: "node" });

for (const [name, file, bundle, installed = [archives.package]] of [
  ["esbuild as an ES module", "index.mjs", withEsbuild("esm")],
  ["esbuild as CommonJS", "index.cjs", withEsbuild("cjs")],
  [
    "webpack",
    "main.js",
    async ({ folder }) => {
      const options = { context: folder, entry: "./main.mjs", mode: "production", target: "node" };
      const stats = await promisify(webpack)({
        ...options,
        output: { path: join(folder, "dist") },
        optimization: { minimize: false },
      });
      assert.equal(stats.hasErrors(), false, stats.toString());
    },
  ],
  [
    "Vite",
    "main.mjs",
    ({ folder }) =>
      vite({
        root: folder,
        configFile: false,
        logLevel: "silent",
        ssr: { noExternal: true },
        build: { ssr: "main.mjs" },
      }),
  ],
  [
    "ncc",
    "index.mjs",
    // ncc needs some addon to build. The bundle may still run on another platform.
    async ({ folder, node }) => {
      await node(tool("@vercel/ncc/dist/ncc/cli.js"), "build", "main.mjs", "--no-cache");
      for (const file of globSync(join(folder, "dist/**/*.node"))) rmSync(file);
    },
    [archives.package, archives.addon],
  ],
]) {
  test(`a bundle of ${name} contains the WebAssembly`, async () => {
    const source = await project({ "main.mjs": WITH_PARTS }, installed);
    const output = join(source.folder, "dist", file);
    await bundle(source, output);
    rmSync(join(source.folder, "node_modules"), { recursive: true });
    const { stdout, stderr } = await source.node(output);
    assert.equal(stdout, "[true,200,429]\n");
    assert.match(stderr, /uses WebAssembly/);
  });
}

test("in Jest, the helpers of one copy of the package load their parts into another only once", async () => {
  const program = `test("two copies", async () => {
    // The package would find the addon of these tests from Jest's own path.
    process.argv[1] = __filename;
    const { clearLimits } = require("ratelimit-rs/testing");
    jest.resetModules();
    const limiter = require("ratelimit-rs").shared("sliding 1/day", { name: "api", store: "memory://" });
    await limiter.check("ada");
    await require("ratelimit-rs/testing").clearLimits({ everything: true });
    await clearLimits({ everything: true });
    await limiter.check("ada");
    const loadedInto = new Set();
    WebAssembly.Instance = new Proxy(WebAssembly.Instance, {
      construct(Instance, [module, imports]) {
        if (imports.main) loadedInto.add(imports.main);
        return new Instance(module, imports);
      },
    });
    jest.resetModules();
    await require("ratelimit-rs/testing").clearLimits({ everything: true });
    expect(loadedInto.size).toBe(1);
    expect((await limiter.check("ada")).allowed).toBe(true);
  });`;
  const { folder, node } = await project({ "copies.test.js": program }, [archives.package]);
  const { stdout } = await node(
    tool("jest/bin/jest.js"),
    "--json",
    "--testTimeout=120000",
    `--cacheDirectory=${join(folder, "cache")}`,
  );
  assert.equal(JSON.parse(stdout).numPassedTests, 1);
});
