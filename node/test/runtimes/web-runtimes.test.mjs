// Limits for `fetch` handlers and Hono in the runtimes that have these: where each gives the client's address, and that
// no client can choose it.
import assert from "node:assert/strict";
import { EdgeRuntime } from "edge-runtime";
import { build } from "esbuild";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { ask } from "../support/servers.mjs";
import { compileFor, compiled, wasmModules } from "../support/wasm-parts.mjs";
import { startMiniflare } from "./workerd.mjs";

const modules = join(import.meta.dirname, "node_modules");
// Beside the installed packages, where a runtime finds them as in a project.
const folder = join(modules, ".web-programs");
rmSync(folder, { recursive: true, force: true });
mkdirSync(folder);
after(() => rmSync(folder, { recursive: true, force: true }));

/** Two requests a day on each path, by the client's address: one path by Hono, the other by the plain handler. */
const PROGRAM = `
  import { Hono } from "hono";
  import { byIp, rateLimit as onHono } from "ratelimit-rs/hono";
  import { decisions, rateLimit } from "ratelimit-rs/fetch";
  const app = new Hono();
  app.all("/address", (context) => context.json([byIp()(context), byIp()(context.req.raw, context.env)]));
  app.all("/hono", onHono("sliding 2/day"), (context) => context.text("hello"));
  const plain = rateLimit("sliding 2/day")((request) => new Response("limits: " + decisions(request).length));
  const fetch = (request, ...others) =>
    new URL(request.url).pathname === "/plain" ? plain(request, ...others) : app.fetch(request, ...others);
`;

/** Asks with headers that claim other addresses: they must not matter. */
async function expectLimits(ask) {
  for (const path of ["/hono", "/plain"]) {
    const answers = [];
    for (const claimed of ["1.1.1.1", "2.2.2.2", "3.3.3.3"]) {
      answers.push(await ask(path, [["x-forwarded-for", claimed], ["x-real-ip", claimed]]));
    }
    assert.deepEqual(answers.map(({ status }) => status), [200, 200, 429], path);
    assert.match(answers[0].item, /^"default";a=1;w=\d+;r=1;t=\d+$/);
    assert.match(answers[2].item, /^"default";a=0;/);
  }
}

/** Each runtime has its own idea of a request without a body. */
async function expectPreflightsCountedApart(port) {
  const cors = [["origin", "http://shop.test"], ["access-control-request-method", "POST"]];
  for (const path of ["/hono", "/plain"]) {
    for (let sent = 0; sent < 2; sent++) await ask(port, path);
    for (const [more, isPreflight] of [
      [[], true], [[["content-length", "0"]], true], [[["cookie", "a=1"]], false], [[["transfer-encoding", "chunked"]], false],
    ]) {
      const { status } = await ask(port, path, { method: "OPTIONS", headers: [...cors, ...more], agent: false });
      assert.equal(status, isPreflight ? 200 : 429, `${path} ${more}`);
    }
  }
}

for (const [name, serve, ...command] of [
  ["Bun", 'console.log(Bun.serve({ port: 0, hostname: "127.0.0.1", fetch }).port);', "bun", "run"],
  ["Deno", 'Deno.serve({ port: 0, hostname: "127.0.0.1", onListen: ({ port }) => console.log(port) }, fetch);',
    "deno", "run", "--no-prompt", "--allow-net=127.0.0.1", "--node-modules-dir=manual"],
]) {
  test(`${name} limits by the address of the connection`, async () => {
    const file = join(folder, `${name}.mjs`);
    writeFileSync(file, PROGRAM + serve);
    const [runtime, ...flags] = command;
    const server = spawn(join(modules, ".bin", runtime), [...flags, file], { cwd: folder, stdio: ["ignore", "pipe", "inherit"] });
    try {
      const [port] = await once(createInterface(server.stdout), "line");
      assert.equal((await ask(Number(port), "/address")).body, '["127.0.0.1","127.0.0.1"]');
      await expectLimits(async (path, headers) => {
        const { status, headers: fields } = await ask(Number(port), path, { headers });
        assert.ok(status === 429 || fields["content-type"].startsWith("text/plain"), "a copy keeps the default type");
        return { status, item: fields.ratelimit };
      });
      await expectPreflightsCountedApart(Number(port));
    } finally {
      server.kill();
    }
  });
}

/** Bundles the program as for a platform. */
async function bundled(program, conditions, plugins = []) {
  const { outputFiles } = await build({
    stdin: { contents: program, resolveDir: folder }, bundle: true, write: false, format: "esm", platform: "neutral",
    mainFields: ["module", "main"], conditions, external: ["*.wasm"], plugins, logLevel: "warning",
  });
  return outputFiles[0].text;
}

test("workerd limits by the address that Cloudflare sets", async () => {
  const contents = await bundled(`${PROGRAM} export default { fetch };`, ["workerd", "import"]);
  const miniflare = startMiniflare({
    modules: [
      { type: "ESModule", path: "worker.mjs", contents },
      ...wasmModules,
    ],
    compatibilityDate: "2026-04-01",
  });
  try {
    await miniflare.ready;
    const from = (address) => async (path, headers) => {
      const all = [...headers, ["cf-connecting-ip", address]];
      const response = await miniflare.dispatchFetch(`http://worker${path}`, { headers: all });
      return { status: response.status, item: response.headers.get("ratelimit") };
    };
    await expectLimits(from("203.0.113.7"));
    await expectLimits(from("203.0.113.8"));
    await expectPreflightsCountedApart(Number((await miniflare.ready).port));
  } finally {
    await miniflare.dispose();
  }
});

test("Vercel's edge runtime limits by the key that is given, and asks for one", async () => {
  const text = await bundled(`
    import { byIp, rateLimit } from "ratelimit-rs/fetch";
    try { rateLimit("1/day"); } catch (error) { globalThis.refused = error.message; }
    const limited = rateLimit("1/day", { key: byIp({ trustedProxies: 1 }) });
    const handler = limited(() => new Response("hello"));
    addEventListener("fetch", (event) => event.respondWith(handler(event.request)));
  `, ["edge-light", "import"], [compiled]);
  const runtime = new EdgeRuntime();
  compileFor(runtime);
  runtime.evaluate(`(() => {${text}})()`);
  assert.match(runtime.evaluate("refused"), /^key is missing.*write key: byIp\(\{ trustedProxies: … \}\)/i);
  const statuses = [];
  for (const address of ["203.0.113.7", "203.0.113.7", "203.0.113.8"]) {
    const response = await runtime.dispatchFetch("http://edge/", { headers: { "x-forwarded-for": `1.1.1.1, ${address}` } });
    statuses.push(response.status);
  }
  assert.deepEqual(statuses, [200, 429, 200]);
});

for (const [platform, call, decidedBy, kept] of [
  ["next", 'check("ada")', "nobody", 1],
  ["vercel", 'check("ada")', "nobody", 1],
  ["another", 'check("ada")', "local", 0],
  ["another", 'consume("ada", { timeoutMs: 5000 })', "local", 0],
]) {
  const what = kept ? "keeps a request alive for its store" : "has no waitUntil, so a timeout counts as busy";
  test(`the edge runtime under ${platform} ${what}: ${call}`, async () => {
    const text = await bundled(`
      import { onWarning, shared } from "ratelimit-rs";
      onWarning(() => {});
      let reply;
      const promises = [];
      globalThis[Symbol.for("@${platform}/request-context")] = { get: () => ({ waitUntil: (promise) => promises.push(promise) }) };
      const limiter = shared("1/day", { name: "slow", store: () => new Promise((resolve) => (reply = resolve)) });
      globalThis.run = async () => {
        const { decidedBy } = await limiter.${call};
        const early = await Promise.race([...promises, "pending"]);
        reply(1);
        await Promise.all(promises);
        return JSON.stringify([decidedBy, promises.length, early]);
      };
    `, ["edge-light", "import"], [compiled]);
    const runtime = new EdgeRuntime();
    compileFor(runtime);
    runtime.evaluate(`(() => {${text}})()`);
    assert.deepEqual(JSON.parse(await runtime.evaluate("run()")), [decidedBy, kept, "pending"]);
  });
}
