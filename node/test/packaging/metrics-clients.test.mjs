// `ratelimit-rs/prometheus` in projects that have one of the two Prometheus clients, both, or none.
import assert from "node:assert/strict";
import { build as esbuild } from "esbuild";
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import webpack from "webpack";
import { modules, project } from "../support/project.mjs";

const CLIENTS = ["prom-client", "@prometheus-io/client"];

const { folder, node } = await project({});

/** Makes these the installed clients. */
function install(...clients) {
  for (const name of CLIENTS) {
    const link = join(folder, "node_modules", name);
    mkdirSync(dirname(link), { recursive: true });
    rmSync(link, { force: true });
    if (clients.includes(name)) symlinkSync(join(modules, name), link);
  }
}

/** Writes programs that scrape a client's global registry. */
function writePrograms(client) {
  const imports = { Limiter: "ratelimit-rs", registerMetrics: "ratelimit-rs/prometheus", "register, Registry": client };
  const body = `
    for (const registry of [undefined, new Registry()]) registerMetrics({ api: new Limiter("1/s") }, registry);
    register.metrics().then(console.log);`;
  const program = (line) => Object.entries(imports).map(([names, from]) => line(names, from)).join("\n") + body;
  const withImports = program((names, from) => `import { ${names} } from "${from}";`);
  for (const file of ["main.mjs", "typed.mts", "typed.cts"]) writeFileSync(join(folder, file), withImports);
  writeFileSync(join(folder, "main.cjs"), program((names, from) => `const { ${names} } = require("${from}");`));
}

async function assertReports(file) {
  assert.match((await node(file)).stdout, /^ratelimit_decisions_total{limiter="api",kind="allowed"} 0$/m, file);
}

for (const client of CLIENTS) {
  test(`${client} gets the metrics by import and by require, alone and beside the other client`, async () => {
    writePrograms(client);
    for (const installed of [[client], CLIENTS]) {
      install(...installed);
      for (const file of ["main.mjs", "main.cjs"]) await assertReports(file);
    }
  });

  test(`the types compile with only ${client}`, async () => {
    writePrograms(client);
    install(client);
    const flags = ["--noEmit", "--strict", "--module", "nodenext", "--typeRoots", join(modules, "@types"), "--types", "node"];
    await node(join(modules, "typescript/bin/tsc"), ...flags, "typed.mts", "typed.cts").catch(({ stdout }) => assert.fail(stdout));
  });

  test(`bundles work with only ${client}, whether they contain it or not`, async () => {
    writePrograms(client);
    install(client);
    const options = { entryPoints: [join(folder, "main.mjs")], bundle: true, platform: "node" };
    await esbuild({ ...options, outfile: join(folder, "external.mjs"), format: "esm", external: [client] });
    await assertReports("external.mjs");
    await esbuild({ ...options, outfile: join(folder, "esbuild.cjs") });
    const output = { path: folder, filename: "webpack.cjs" };
    const stats = await promisify(webpack)({ context: folder, entry: "./main.mjs", mode: "none", target: "node", output });
    assert.equal(stats.hasErrors(), false, stats.toString());
    install();
    for (const file of ["esbuild.cjs", "webpack.cjs"]) await assertReports(file);
  });
}

test("without a client, the error names both", async () => {
  install();
  const stderr = /no Prometheus client was found\. Install @prometheus-io\/client or prom-client \(Error: Cannot find module/;
  await assert.rejects(node("--eval", 'require("ratelimit-rs/prometheus").registerMetrics({})'), { stderr });
});
