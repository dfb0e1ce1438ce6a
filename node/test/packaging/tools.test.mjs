// The packed package with a limit in Redis: in bundles for servers, and in the tests of an application.
import assert from "node:assert/strict";
import { build as esbuild } from "esbuild";
import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import webpack from "webpack";
import { archives, modules, project } from "../support/project.mjs";
import { startRedis } from "../support/redis.mjs";
import { packed } from "../support/archives.mjs";
import { deadlineMs } from "../support/time.mjs";

const redis = await startRedis();
after(() => redis.server.kill());

/** Prints the status of one request. Only the first of a name is allowed, in whatever process. */
const service = (store, end = "") => `
  import { rateLimit } from "ratelimit-rs/fetch";
  const limited = rateLimit("sliding 1/day", { name: process.argv[2], store: ${store}, deadlineMs: ${deadlineMs}, key: () => "ada" });
  limited(() => new Response())(new Request("http://site/")).then(({ status }) => { console.log(status); ${end} });
`;

const JEST_FILE = `
  const { Limiter, shared } = require("ratelimit-rs");
  const inRedis = (limit) => shared(limit, { name: require("node:path").basename(__filename), store: "${redis.url}", deadlineMs: ${deadlineMs} });
  afterEach(() => jest.useRealTimers());

  test("Redis answers, also under fake timers", async () => {
    const limiter = inRedis("sliding 2/day");
    expect(await limiter.check(Buffer.from("ada"))).toMatchObject({ allowed: true, remaining: 1 });
    jest.useFakeTimers();
    expect(await limiter.check("ada")).toMatchObject({ allowed: true, remaining: 0 });
    const burst = await Promise.all(Array.from({ length: 100 }, (_, key) => limiter.check(key)));
    expect(burst.map(({ remaining }) => remaining)).toEqual(Array(100).fill(1));
  });

  test("errors are errors of this file", async () => {
    expect(() => new Limiter("often")).toThrow(Error);
    await expect(inRedis("1/day").check("ada", 0)).rejects.toBeInstanceOf(Error);
  });

  test("fake timers end a wait of an hour", async () => {
    jest.useFakeTimers();
    const limiter = new Limiter("sliding 1/hour", { clock: () => Date.now() });
    limiter.check("ada");
    const waited = limiter.consume("ada", { timeoutMs: Infinity });
    await jest.advanceTimersByTimeAsync(3_600_001);
    expect(await waited).toMatchObject({ allowed: true });
  });

  test("a wait that was left under fake timers does not hold up later ones", async () => {
    jest.useFakeTimers();
    const left = new Limiter("sliding 1/20ms");
    for (let call = 0; call < 3; call++) left.consume("ada", { timeoutMs: Infinity });
    await jest.advanceTimersByTimeAsync(0);
    jest.useRealTimers();
    for (const limiter of [new Limiter("sliding 1/50ms"), inRedis("sliding 1/50ms")]) {
      await limiter.check("ada");
      expect(await limiter.consume("ada", { timeoutMs: ${deadlineMs} })).toMatchObject({ allowed: true });
    }
  });
`;

/** The helpers come from the first copy of the package, and each test loads the application in another. */
const reloading = (entry) => `
  const { ManualClock } = require("ratelimit-rs");
  const { clearLimits, disableLimits, setClock } = require("ratelimit-rs/testing");
  const EVERYTHING = { everything: true };
  function application() {
    jest.resetModules();
    // The middleware imports the package by its name.
    jest.doMock("ratelimit-rs", () => jest.requireActual("${entry}"));
    const { Limiter, shared } = require("ratelimit-rs");
    const { rateLimit } = require("ratelimit-rs/fetch");
    const limited = rateLimit("sliding 1/hour", { name: "site", store: "memory://", key: () => "ada" });
    const [handler, plain] = [limited(() => new Response()), new Limiter("sliding 1/hour")];
    const named = () => shared("sliding 1/hour", { name: "mail", store: "memory://" });
    const allows = async () => [
      (await handler(new Request("http://site/"))).ok, plain.allow("ada"), (await named().check("ada")).allowed,
    ];
    return { allows, plain };
  }
  beforeEach(() => clearLimits(EVERYTHING));

  test("clearLimits", async () => {
    const { allows } = application();
    await allows();
    await clearLimits();
    expect(await allows()).toEqual([true, false, false]);
    jest.resetModules();
    await require("ratelimit-rs/testing").clearLimits(EVERYTHING);
    expect(await allows()).toEqual([true, true, true]);
  });

  test("disableLimits", async () => {
    const earlier = application();
    const enable = disableLimits(EVERYTHING);
    const later = application();
    for (const { allows } of [earlier, earlier, later, later]) expect(await allows()).toEqual([true, true, true]);
    enable();
    await later.allows();
    expect(await later.allows()).toEqual([false, false, false]);
  });

  test("setClock", async () => {
    const clock = new ManualClock();
    const remove = setClock(clock);
    const { allows, plain } = application();
    await allows();
    clock.advance(3_600_000);
    expect(await allows()).toEqual([true, true, true]);
    const waiting = plain.consume("ada", { timeoutMs: Infinity });
    clock.advance(3_600_000);
    expect((await waiting).atMs).toBe(7_200_000);
    remove();
    expect(plain.check("ada").atMs).toBeGreaterThan(1e12);
  });
`;

/** Under jsdom, Jest takes the build for browsers unless the project sets other conditions. */
const inJsdom = (options, store) => `/**
   * @jest-environment ${join(import.meta.dirname, "node_modules/jest-environment-jsdom")}
   * @jest-environment-options ${JSON.stringify(options)}
   */
  test("a limiter works without the global TextEncoder", async () => {
    expect(globalThis.TextEncoder).toBeUndefined();
    for (const name of ["express", "fastify", "koa", "hono", "fetch", "next", "concurrency"]) {
      require("ratelimit-rs/" + name);
    }
    const { Limiter, shared } = require("ratelimit-rs");
    const limiters = [new Limiter("sliding 1/hour"), shared("sliding 1/hour", { name: "jsdom", store: "${store}", deadlineMs: ${deadlineMs} })];
    const allows = () => Promise.all(limiters.map(async (it) => (await it.check(["zoë", 1])).allowed));
    expect([await allows(), await allows()]).toEqual([[true, true], [false, false]]);
    await require("ratelimit-rs/testing").clearLimits({ everything: true });
    expect(limiters[0].allow(["zoë", 1])).toBe(true);
    expect(() => new Limiter("often")).toThrow("expected fixed");
  });
`;

const { folder, node } = await project({
  "address.mjs": service(`"${redis.url}"`),
  "client.mjs": `import { Redis } from "ioredis";
    import { redisThrough } from "ratelimit-rs";
    const client = new Redis("${redis.url}");
    ${service("redisThrough((args) => client.call(...args))", "client.disconnect();")}`,
  "a.test.js": JEST_FILE, "b.test.js": JEST_FILE, "c.test.js": JEST_FILE,
  "reload-addon.test.js": reloading("ratelimit-rs"), "reload-wasm.test.js": reloading("ratelimit-rs/wasm"),
  "jsdom-browser.test.js": inJsdom({}, "memory://"),
  "jsdom-node.test.js": inJsdom({ customExportConditions: ["node"] }, redis.url),
});

const withEsbuild = (entry, options) => (path) => esbuild({
  entryPoints: [join(folder, entry)], outfile: join(path, "main.js"), bundle: true, platform: "node", nodePaths: [modules],
  ...options,
});

const withWebpack = (entry, options) => async (path) => {
  const stats = await promisify(webpack)({
    context: folder, entry: `./${entry}`, mode: "production", target: "node", output: { path }, ...options,
    resolveLoader: { modules: [join(import.meta.dirname, "node_modules")] }, optimization: { minimize: false },
  });
  assert.equal(stats.hasErrors(), false, stats.toString());
};

const copyAddon = (path) => cpSync(join(packed, "addon-here/ratelimit.node"), join(path, "ratelimit.node"));

function temporaryDirectory(context) {
  const path = mkdtempSync(join(tmpdir(), "ratelimit-deployed-"));
  context.after(() => rmSync(path, { recursive: true }));
  return path;
}

/** Bundles into a folder that has no packages, and returns the function that runs the bundle. */
async function deploy(context, bundle) {
  const cwd = temporaryDirectory(context);
  await bundle(cwd);
  return async () => (await promisify(execFile)(process.execPath, ["main.js", context.name], { cwd })).stdout;
}

for (const [name, bundle] of Object.entries({
  "esbuild with the addon": withEsbuild("address.mjs", { loader: { ".node": "copy" }, conditions: ["ratelimit-addon"] }),
  "webpack with the addon": withWebpack("address.mjs", {
    module: { rules: [{ test: /\.node$/, loader: "node-loader" }] }, resolve: { conditionNames: ["ratelimit-addon", "..."] },
  }),
  "webpack with a copy of the addon beside it": async (path) => {
    await withWebpack("address.mjs")(path);
    copyAddon(path);
  },
  "esbuild with the output of ratelimit-rs-copy": async (path) => {
    await withEsbuild("address.mjs")(path);
    await node("node_modules/.bin/ratelimit-rs-copy", path);
  },
  "esbuild with redisThrough": withEsbuild("client.mjs"),
})) {
  test(`a bundle of ${name} counts in Redis`, async (context) => {
    const run = await deploy(context, bundle);
    assert.deepEqual([await run(), await run()], ["200\n", "429\n"]);
  });
}

for (const [name, [options, finish]] of Object.entries({
  "the addon": [{ loader: { ".node": "copy" }, conditions: ["ratelimit-addon"] }],
  "a copy of the addon beside it": [{}, copyAddon],
  "the output of ratelimit-rs-copy": [{}, (path) => node("node_modules/.bin/ratelimit-rs-copy", path)],
})) {
  test(`an ES module bundle with ${name} counts in Redis when a launcher imports it, as on Lambda`, async (context) => {
    const [path, runtime] = [temporaryDirectory(context), temporaryDirectory(context)];
    writeFileSync(join(runtime, "launcher.mjs"), "await import(process.argv[3]);");
    const outfile = join(path, "index.mjs");
    await withEsbuild("address.mjs", { format: "esm", outfile, sourcemap: true, minify: true, ...options })(path);
    await finish?.(path);
    const args = ["--enable-source-maps", join(runtime, "launcher.mjs"), context.name, pathToFileURL(outfile).href];
    const launch = async () => ({ ...(await promisify(execFile)(process.execPath, args, { cwd: runtime })) });
    for (const stdout of ["200\n", "429\n"]) assert.deepEqual(await launch(), { stdout, stderr: "" });
  });
}

for (const [kind, installed] of [["published", [archives.package, archives.addon]], ["packed", [archives.whole]]]) {
  test(`ncc bundles the ${kind} package with its addon`, async (context) => {
    const source = await project({ "main.mjs": service(`"${redis.url}"`) }, installed);
    const ncc = join(import.meta.dirname, "node_modules/@vercel/ncc/dist/ncc/cli.js");
    const path = temporaryDirectory(context);
    await source.node(ncc, "build", "main.mjs", "--no-cache", "--out", path);
    rmSync(source.folder, { recursive: true });
    const run = async () => (await node(join(path, "index.mjs"), context.name)).stdout;
    assert.deepEqual([await run(), await run()], ["200\n", "429\n"]);
  });
}

for (const [name, bundle] of Object.entries({ esbuild: withEsbuild("address.mjs"), webpack: withWebpack("address.mjs") })) {
  test(`a bundle of ${name} without the addon does not start, and says what to do`, async (context) => {
    await assert.rejects(await deploy(context, bundle), ({ stderr }) => {
      const [message] = /^\w*Error.*/m.exec(stderr);
      for (const advice of [/addon/, /external|\.node/, /redisThrough/]) assert.match(message, advice);
      return true;
    });
  });
}

test("ratelimit-rs-copy finds the published addon, and a bundle finds it when it is started by its directory", async (context) => {
  const published = await project({}, [archives.package, archives.addon]);
  const path = temporaryDirectory(context);
  await withEsbuild("address.mjs", { format: "esm", outfile: join(path, "index.js") })(path);
  writeFileSync(join(path, "package.json"), '{ "type": "module" }');
  await published.node("node_modules/.bin/ratelimit-rs-copy", path);
  assert.deepEqual({ ...(await node(path, "directory")) }, { stdout: "200\n", stderr: "" });
});

test("ratelimit-rs-copy says what is wrong", async () => {
  const withoutAddon = await project({}, [archives.package]);
  for (const [run, args, stderr] of [
    [node, [], /give one directory/], [node, ["missing"], /"missing", must be a directory/], [node, ["."], /the project itself/],
    [withoutAddon.node, ["node_modules"], /no native addon is installed/],
  ]) await assert.rejects(run("node_modules/.bin/ratelimit-rs-copy", ...args), { code: 2, stderr });
});

test("jest runs several files in one process, with fake timers, reloaded modules and jsdom, and ends", async () => {
  const flags = ["--runInBand", "--json", "--testTimeout=120000", `--cacheDirectory=${join(folder, "cache")}`];
  const { stdout } = await node(join(import.meta.dirname, "node_modules/jest/bin/jest.js"), ...flags);
  assert.equal(JSON.parse(stdout).numPassedTests, 20);
});
