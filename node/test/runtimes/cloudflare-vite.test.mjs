// The edge guide's worker and configuration, built and previewed by Cloudflare's Vite plugin.
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readManual } from "../support/manual.mjs";
import { archives, project } from "../support/project.mjs";
import { addLongDeadlines } from "../support/time.mjs";

// The tools would otherwise download the values of `request.cf`, and send telemetry.
Object.assign(process.env, { CLOUDFLARE_CF_FETCH_ENABLED: "false", DO_NOT_TRACK: "1" });

const GUIDE = readManual("docs/guides/edge.md", "Durable Objects");

const FILES = {
  "worker.js": addLongDeadlines(GUIDE.block("rateLimit(")).replace("/minute", "/day"),
  "cloudflare.config.ts": GUIDE.block("cf/config"),
  "vite.config.js": `import { cloudflare } from "@cloudflare/vite-plugin";
    export default { plugins: [cloudflare({ inspectorPort: false })], logLevel: "warn" };`,

  // A new server has new isolates, so only a Durable Object can remember the first three requests.
  "main.js": `import { createBuilder, preview } from "vite";
    await (await createBuilder()).buildApp();
    const statuses = [];
    for (let start = 0; start < 2; start++) {
      const server = await preview({ preview: { host: "127.0.0.1", port: 0 } });
      for (let call = 0; call < 3; call++) statuses.push((await fetch(server.resolvedUrls.local[0])).status);
      await server.close();
    }
    console.log(statuses.join());`,
};

test("the guide's worker builds with Vite, and keeps its counters over a restart", async () => {
  const { folder, node } = await project(FILES, [archives.package], { type: "module" });
  for (const name of ["@cloudflare", "cf", "vite"]) {
    symlinkSync(join(import.meta.dirname, "node_modules", name), join(folder, "node_modules", name));
  }
  const { stdout } = await node("main.js");
  assert.match(stdout, /^200,200,200,200,200,429$/m);
});
