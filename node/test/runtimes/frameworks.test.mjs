// Builds the recipes of javascript-frameworks.md with SvelteKit and Nitro, and runs the output away from its project.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { pagesOf } from "../support/pages.mjs";
import { freePort } from "../support/ports.mjs";
import { project } from "../support/project.mjs";
import { startRedis } from "../support/redis.mjs";
import { addLongDeadlines } from "../support/time.mjs";

const redis = await startRedis();
after(() => redis.server.kill("SIGKILL"));

const [page, ...others] = pagesOf("framework");

const APPLICATIONS = {
  SvelteKit: {
    packages: ["@sveltejs/adapter-node", "@sveltejs/kit", "@sveltejs/vite-plugin-svelte", "svelte", "vite"],
    bin: "vite",
    output: "build",
    main: "build",
    files: {
      "vite.config.js": 'import { sveltekit } from "@sveltejs/kit/vite"; import adapter from "@sveltejs/adapter-node"; export default { plugins: [sveltekit({ adapter: adapter() })] };',
      "src/app.html": "<html><head>%sveltekit.head%</head><body>%sveltekit.body%</body></html>",
      "src/routes/+page.svelte": "<script>let { data } = $props();</script>{data.text}",
      "src/routes/+page.server.js": 'export const load = async ({ fetch }) => ({ text: await (await fetch("/inner")).text() });',
      "src/routes/inner/+server.js": 'export const GET = () => new Response("hello");',
      "src/routes/fixed/+server.js": 'export const prerender = true, GET = () => new Response("fixed");',
    },
  },
  Nitro: {
    packages: ["h3", "nitropack"],
    bin: "nitro",
    output: ".output",
    main: ".output/server/index.mjs",
    files: {
      "nitro.config.js": 'export default { srcDir: "server", compatibilityDate: "2025-07-15", prerender: { routes: ["/inner"] } };',
      "server/routes/index.js": 'export default defineEventHandler((event) => event.$fetch("/other"));',
      "server/routes/other.js": 'export default defineEventHandler(() => "hello");',
      "server/routes/inner.js": 'export default defineEventHandler(() => "fixed");',
    },
  },
};

/** Builds an application with the files and the build script of its section, and returns its directory. */
async function build(name, { packages, bin, files }) {
  const section = page.section(name);
  const recipes = section.blocks().map((block) => [/^\/\/ (\S+)\n/.exec(block)[1], addLongDeadlines(block).replace("/minute", "/366d")]);
  const manifest = section.hasBlocks(["json"]) ? section.blocks(["json"])[0] : `{ "scripts": { "build": "${bin} build" } }`;
  const { folder, npm } = await project({}, undefined, { type: "module", ...JSON.parse(manifest) });
  const inProject = (file) => (mkdirSync(dirname(join(folder, file)), { recursive: true }), join(folder, file));
  for (const [file, text] of [...Object.entries(files), ...recipes]) writeFileSync(inProject(file), text);
  for (const each of [...packages, `.bin/${bin}`]) symlinkSync(join(import.meta.dirname, "node_modules", each), inProject(`node_modules/${each}`));
  await npm("run", "build");
  return folder;
}

/** Starts the built server. Returns its port, and a function that returns what it has logged as errors. */
async function serve(context, cwd, main, env = {}) {
  const port = await freePort();
  const server = spawn(process.execPath, [main], { cwd, env: { HOST: "127.0.0.1", PORT: port, REDIS_URL: redis.url, ...env } });
  context.after(() => server.kill("SIGKILL"));
  let errors = "";
  server.stderr.on("data", (text) => (errors += text));
  await Promise.race([once(server.stdout, "data"), once(server, "close")]);
  assert.equal(server.exitCode, null, errors);
  return { port, errors: () => errors };
}

async function request({ port }, localAddress, headers = {}) {
  const [response] = await once(get({ host: "127.0.0.1", port, localAddress, headers, agent: false }), "response");
  return { status: response.statusCode, headers: response.headers, body: (await response.toArray()).join("") };
}

test("every recipe has an application", () => {
  const withCode = page.sections().filter((section) => section.hasBlocks()).map(({ heading }) => heading);
  assert.deepEqual([withCode, others], [Object.keys(APPLICATIONS), []]);
});

for (const [index, [name, application]] of Object.entries(APPLICATIONS).entries()) {
  test(`two servers of a ${name} build share a limit in Redis, without the project's packages`, async (context) => {
    const { output, main } = application;
    const [folder, deployed] = [await build(name, application), mkdtempSync(join(tmpdir(), "ratelimit-deployed-"))];
    context.after(() => rmSync(deployed, { recursive: true }));
    cpSync(join(folder, output), join(deployed, output), { recursive: true, verbatimSymlinks: true });
    rmSync(folder, { recursive: true });
    const servers = [await serve(context, deployed, main), await serve(context, deployed, main)];
    const [client, other] = [1, 2].map((last) => `127.0.${index + 1}.${last}`);
    for (let remaining = 99; remaining >= 0; remaining--) {
      const { status, headers, body } = await request(servers[remaining % 2], client);
      assert.deepEqual([status, body.includes("hello")], [200, true]);
      assert.match(headers.ratelimit, new RegExp(`^"site";\\w=${remaining};`));
    }
    for (const server of servers) {
      const { status, headers, body } = await request(server, client);
      assert.deepEqual([status, Number(headers["retry-after"]) > 0, JSON.parse(body).status], [429, true, 429]);
      assert.equal((await request(server, other)).status, 200);
      assert.equal(server.errors(), "");
    }
    if (name !== "SvelteKit") return;
    const variables = page.section(name).inlines().filter((code) => /^[A-Z_]+=/.test(code)).map((code) => code.split("="));
    const proxied = await serve(context, deployed, main, Object.fromEntries(variables));
    const forwarded = async (list) => (await request(proxied, client, { "x-forwarded-for": list })).status;
    assert.deepEqual([await forwarded(`${other}, ${client}`), await forwarded(`${client}, ${other}`)], [429, 200]);
  });
}

test("a serverless Nitro build, whose requests would all be skipped, does not start", async () => {
  const { files } = APPLICATIONS.Nitro;
  const config = 'export default { srcDir: "server", compatibilityDate: "2025-07-15", preset: "aws-lambda" };';
  const folder = await build("Nitro", { ...APPLICATIONS.Nitro, files: { ...files, "nitro.config.js": config } });
  await assert.rejects(import(pathToFileURL(join(folder, APPLICATIONS.Nitro.main))), /needs the preset node-server/);
});
