// What an import loads, which decides how long it takes, and which entry points share a module.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { promisify } from "node:util";

const MIDDLEWARE = ["express", "fastify", "koa", "hono", "fetch", "next", "nest"];
const LOADERS = { import: (name) => import(name), require: createRequire(import.meta.url) };

/** Loads subpaths in a new process. Returns the package's scripts that it read, and the built-in modules that they named. */
async function loadedBy(how, subpaths) {
  const program = `
    const [files, builtins] = [[], []];
    const isOurs = (url) => /ratelimit-rs\\/dist\\/.*js$/.test(url);
    require("node:module").registerHooks({
      resolve(name, context, next) {
        if (name.startsWith("node:") && isOurs(context.parentURL)) builtins.push(name);
        return next(name, context);
      },
      load(url, context, next) {
        if (isOurs(url)) files.push(url);
        return next(url, context);
      },
    });
    Promise.all([${subpaths.map((subpath) => `${how}("ratelimit-rs${subpath}")`)}]).then(() => {
      const hasCluster = process.moduleLoadList.includes("NativeModule cluster");
      console.log(JSON.stringify({ files: [...new Set(files)], builtins, hasCluster }));
    });`;
  const args = ["--input-type=commonjs", "--eval", program];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname });
  const { files, ...others } = JSON.parse(stdout);
  return { files, sources: files.map((url) => readFileSync(new URL(url), "utf8")), ...others };
}

/** esbuild names a module in a comment above its code, and again after each module that it imports. */
const modulesIn = (sources) => sources.flatMap((source) => [...new Set(source.match(/(?<=^\/\/ .*\bsrc\/).*\.ts$/gm))]);

const repeatedIn = (sources, exceptions) =>
  modulesIn(sources).filter((name, index, all) => all.indexOf(name) !== index && !exceptions.test(name));

for (const [how, load] of Object.entries(LOADERS)) {
  // The bounds on bytes are about a fifth above the sizes. If ordinary growth reaches one, raise it.
  for (const [subpath, maxFiles, maxBytes] of [
    ["", 2, 120_000],
    ...MIDDLEWARE.map((name) => [`/${name}`, 5, 280_000]),
  ]) {
    test(`${how}("ratelimit-rs${subpath}") loads a few files, without the WebAssembly`, async () => {
      const { files, sources, builtins, hasCluster } = await loadedBy(how, [subpath]);
      const wrappers = how === "import" ? 2 : 0;
      assert.ok(files.length > 0 && files.length <= maxFiles + wrappers, files.join("\n"));
      const bytes = sources.join("").length;
      assert.ok(bytes <= maxBytes, `${bytes} bytes`);
      assert.equal(hasCluster, false);
      if (how === "import") assert.deepEqual(builtins, [], "an import runs the lazy getters of a built-in module");
    });
  }

  test(`all entry points by ${how} contain each module once`, async () => {
    const others = ["cloudflare", "testing", "concurrency", "prometheus", "opentelemetry"];
    const { files, sources } = await loadedBy(how, ["", ...[...MIDDLEWARE, ...others].map((name) => `/${name}`)]);
    const middleware = sources.filter((_, index) => files[index].includes("/joined/"));
    assert.ok(modulesIn(sources).includes("engine/engine.ts") && modulesIn(middleware).includes("web/limit/attach.ts"));
    // These two only pass names on.
    assert.deepEqual(repeatedIn(middleware, /^(internal|web\/exports)\.ts$/), []);
    // The others have constants, or caches that need not be shared with the main entry point.
    assert.deepEqual(repeatedIn(sources, /^(internal\.ts|web\/exports\.ts|engine\/ffi\.ts|metrics\/|response\/)/), []);
  });

  test(`all frameworks by ${how} export the same helpers`, async () => {
    const [first, ...others] = await Promise.all(MIDDLEWARE.map((name) => load(`ratelimit-rs/${name}`)));
    for (const name of ["byIp", "decisions", "clearLimits"]) {
      assert.equal(typeof first[name], "function");
      for (const other of others) assert.equal(other[name], first[name], name);
    }
  });
}

for (const [one, other] of [
  [LOADERS.import, LOADERS.require],
  [LOADERS.require, LOADERS.import],
]) {
  test(`a middleware by ${one.name} works with the limiters and test helpers by ${other.name}`, async () => {
    const { rateLimit } = await one("ratelimit-rs/fetch");
    const { Limiter } = await other("ratelimit-rs");
    const { decisions } = await other("ratelimit-rs/hono");
    const { clearLimits, disableLimits } = await other("ratelimit-rs/testing");
    const limiter = new Limiter("sliding 1/day");
    const handle = rateLimit(limiter, { key: () => "ada" })((request) => Response.json(decisions(request).length));
    const ask = () => handle(new Request("http://site/"));
    assert.equal(await (await ask()).json(), 1);
    assert.equal((await ask()).status, 429);
    const enable = disableLimits();
    assert.equal((await ask()).status, 200);
    enable();
    await clearLimits();
    assert.equal(limiter.allow("ada"), true);
  });
}
