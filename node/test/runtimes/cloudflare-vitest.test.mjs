// Cloudflare's Vitest integration, which evaluates each module of the package through Vite, inside workerd.
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readManual } from "../support/manual.mjs";
import { archives, project } from "../support/project.mjs";

// Miniflare would otherwise download the values of `request.cf`.
Object.assign(process.env, { CLOUDFLARE_CF_FETCH_ENABLED: "false", WRANGLER_SEND_METRICS: "false" });

const GUIDE = readManual("docs/guides/tests.md", "Jest and Vitest");
const [RESET, CLEAR] = [GUIDE.inline("await reset"), `await ${GUIDE.inline("clearLimits(")}`];

const FILES = {
  "vitest.config.mjs": `import { cloudflareTest } from "@cloudflare/vitest-plugin";
    const plugins = [cloudflareTest({ wrangler: { configPath: "./wrangler.json" } })];
    export default { plugins, test: { testTimeout: 120_000 } };`,

  "wrangler.json": JSON.stringify({
    name: "site",
    main: "worker.mjs",
    compatibility_date: "2026-04-01",
    durable_objects: { bindings: [{ name: "LIMITS", class_name: "RateLimitStore" }] },
    migrations: [{ tag: "v1", new_sqlite_classes: ["RateLimitStore"] }],
  }),

  "worker.mjs": `import { env } from "cloudflare:workers";
    import { rateLimit } from "ratelimit-rs/fetch";
    export { RateLimitStore } from "ratelimit-rs/cloudflare";
    const options = { name: "site", store: env.LIMITS, key: () => "ada", deadlineMs: 60_000 };
    const limited = rateLimit("sliding 1/day", options);
    export default { fetch: limited(() => new Response()) };`,

  "worker.test.mjs": `import { SELF, reset } from "cloudflare:test";
    import { env } from "cloudflare:workers";
    import { expect, test, vi } from "vitest";
    import { shared } from "ratelimit-rs";
    import { rateLimit } from "ratelimit-rs/fetch";
    import { clearLimits, disableLimits } from "ratelimit-rs/testing";

    test("the worker limits, and clearLimits reaches it", async () => {
      const status = async () => (await SELF.fetch("http://site/")).status;
      expect([await status(), await status()]).toEqual([200, 429]);
      await clearLimits();
      expect(await status()).toBe(200);
    });

    test.for([
      ["reset", async () => { ${RESET}; }, [false, false]],
      ["clearLimits", async () => { ${CLEAR}; }, [true, false]],
      ["both", async () => { ${RESET}; ${CLEAR}; }, [true, true]],
    ])("only both of the guide's calls reset every limit: %s", async ([name, between, expected]) => {
      const options = { store: env.LIMITS, deadlineMs: 60_000, refusalMemoryMs: 60_000 };
      const handler = rateLimit("sliding 1/day", { ...options, name, key: () => "ada" })(() => new Response());
      const direct = shared("sliding 1/day", { ...options, name: name + "-direct" });
      const allows = async () => [(await handler(new Request("http://site/"))).ok, (await direct.check("ada")).allowed];
      expect([await allows(), await allows()]).toEqual([[true, true], [false, false]]);
      await between();
      expect(await allows()).toEqual(expected);
    });

    test("the helpers reach a reloaded middleware", async () => {
      vi.resetModules();
      await import("ratelimit-rs/hono");
      const { Limiter } = await import("ratelimit-rs");
      const { rateLimit } = await import("ratelimit-rs/fetch");
      const [handler, plain] = [rateLimit("0/day", { key: () => "ada" })(() => new Response()), new Limiter("0/day")];
      const allows = async () => [(await handler(new Request("http://site/"))).ok, plain.allow("ada")];
      const enable = disableLimits({ everything: true });
      expect(await allows()).toEqual([true, true]);
      enable();
      expect(await allows()).toEqual([false, false]);
    });`,
};

test("a worker's own tests run in @cloudflare/vitest-plugin", async () => {
  const { folder, node } = await project(FILES, [archives.package], { type: "module" });
  const tools = join(import.meta.dirname, "node_modules");
  for (const name of ["@cloudflare", "vitest"]) symlinkSync(join(tools, name), join(folder, "node_modules", name));
  const { stdout } = await node(join(tools, "vitest/vitest.mjs"), "run", "--no-color");
  assert.match(stdout, /Tests +5 passed/);
});
