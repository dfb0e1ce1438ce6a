// Builds the examples for SvelteKit and Nitro, and runs the output away from its project.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { changed, readExample } from "../support/manual.mjs";
import { freePort } from "../support/ports.mjs";
import { project } from "../support/project.mjs";
import { startRedis } from "../support/redis.mjs";
import { addLongDeadlines } from "../support/time.mjs";
import { packageOf } from "./packages.mjs";

const redis = await startRedis();
after(() => redis.server.kill("SIGKILL"));

const NITRO_SETTINGS = Array.from(readExample("nitro/ratelimit.ts").matchAll(/`(\w+: .*?)`/g), (match) => match[1]).join();

// The first package of each has the command `bin`.
const APPLICATIONS = {
  SvelteKit: {
    packages: ["vite", "@sveltejs/adapter-node", "@sveltejs/kit", "@sveltejs/vite-plugin-svelte", "svelte"],
    example: "sveltekit/hooks.server.ts",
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
  "Nitro 3": {
    packages: ["nitro"],
    example: "nitro/ratelimit.ts",
    bin: "nitro",
    output: ".output",
    main: ".output/server/index.mjs",
    files: {
      "nitro.config.js": `export default { ${NITRO_SETTINGS}, prerender: { routes: ["/inner"] } };`,
      "server/routes/index.js": 'import { serverFetch } from "nitro"; export default (event) => serverFetch("/other", {}, event);',
      "server/routes/other.js": 'export default () => "hello";',
      "server/routes/inner.js": 'export default () => "fixed";',
    },
  },
  "Nitro 2": {
    packages: ["nitropack", "h3"],
    example: "nitro/nitro-2.ts",
    bin: "nitro",
    output: ".output",
    main: ".output/server/index.mjs",
    files: {
      "nitro.config.js": 'export default { srcDir: "server", compatibilityDate: "2025-07-15", sourceMap: false, prerender: { routes: ["/inner"] } };',
      "server/routes/index.js": 'export default defineEventHandler((event) => event.$fetch("/other"));',
      "server/routes/other.js": 'export default defineEventHandler(() => "hello");',
      "server/routes/inner.js": 'export default defineEventHandler(() => "fixed");',
    },
  },
};

/** Builds an application with its example, as the example's comments say, and returns its directory. */
async function build({ packages, example, bin, files }) {
  const source = readExample(example);
  const [, path] = /Save it as (\S+)\. /.exec(source);
  const [, script = `${bin} build`] = /build script `(.*?)`/.exec(source) ?? [];
  const recipe = addLongDeadlines(source).replace("/minute", "/366d");
  const { folder, npm } = await project({}, undefined, { type: "module", scripts: { build: script } });
  const inProject = (file) => (mkdirSync(dirname(join(folder, file)), { recursive: true }), join(folder, file));
  for (const [file, text] of Object.entries({ ...files, [path]: recipe })) writeFileSync(inProject(file), text);
  const [builder] = packages;
  for (const each of packages) symlinkSync(packageOf(each, builder), inProject(`node_modules/${each}`));
  // Both versions of Nitro name their command `nitro`, so the one in node_modules/.bin could be either.
  const manifest = JSON.parse(readFileSync(join(folder, "node_modules", builder, "package.json")));
  symlinkSync(join("..", builder, manifest.bin[bin]), inProject(`node_modules/.bin/${bin}`));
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

for (const [index, [name, application]] of Object.entries(APPLICATIONS).entries()) {
  test(`two servers of a ${name} build share a limit in Redis, without the project's packages`, async (context) => {
    const { output, main } = application;
    const [folder, deployed] = [await build(application), mkdtempSync(join(tmpdir(), "ratelimit-deployed-"))];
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
    const variables = [...readExample(application.example).matchAll(/`([A-Z_]+)=(.*?)`/g)].map((match) => match.slice(1));
    const proxied = await serve(context, deployed, main, Object.fromEntries(variables));
    const forwarded = async (list) => (await request(proxied, client, { "x-forwarded-for": list })).status;
    assert.deepEqual([await forwarded(`${other}, ${client}`), await forwarded(`${client}, ${other}`)], [429, 200]);
  });
}

// These builds stay in their project, so Nitro 2 can save the time that it takes to copy their packages.
for (const [name, settings] of [["Nitro 3", ""], ["Nitro 2", "externals: { trace: false }"]]) {
  test(`a serverless ${name} build, whose requests would all be skipped, does not start`, async () => {
    const { files, main } = APPLICATIONS[name];
    const config = changed(files["nitro.config.js"], 'prerender: { routes: ["/inner"] }', `preset: "aws-lambda", ${settings}`);
    const folder = await build({ ...APPLICATIONS[name], files: { ...files, "nitro.config.js": config } });
    await assert.rejects(import(pathToFileURL(join(folder, main))), /needs the preset node-server/);
  });
}
