// Jest's "failed to exit gracefully", and the remedy of docs/guides/tests.md.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { readManual } from "../support/manual.mjs";
import { freePort } from "../support/ports.mjs";
import { project } from "../support/project.mjs";
import { deadlineMs } from "../support/time.mjs";

const GUIDE = readManual("docs/guides/tests.md", "Jest and Vitest");
const MESSAGE = GUIDE.inline("A worker process");
const JEST = join(import.meta.dirname, "node_modules/jest/bin/jest.js");

/** Returns Jest's report on a test that leaves a charge queued, for which an exit waits twice `deadlineMs`. */
async function report(hook, workerGracefulExitTimeout) {
  const options = { name: "api", store: `redis://127.0.0.1:${await freePort()}`, deadlineMs: 2 * deadlineMs };
  const file = `const { shared } = require("ratelimit-rs");
    const { clearLimits } = require("ratelimit-rs/testing");
    const api = shared("sliding 100/day", ${JSON.stringify(options)});
    ${hook};
    test("charges", async () => expect((await api.charge("ada", 7)).degraded).toBe(true), ${deadlineMs});`;
  // With a memory limit, Jest uses a worker process even for one file.
  const config = { workerIdleMemoryLimit: "4GB", cacheDirectory: "cache", transform: {}, workerGracefulExitTimeout };
  const { node } = await project({ "api.test.js": file, "jest.config.json": JSON.stringify(config) });
  return (await node(JEST, "--maxWorkers=1")).stderr;
}

const skip = process.platform === "win32" && "NOT RUN: an exit waits for queued writes only on Unix";

test("a queued write keeps Jest's worker from exiting, unless the guide's hook drops it", { skip }, async () => {
  assert.ok((await report("", 500)).includes(MESSAGE));
  assert.ok(!(await report(GUIDE.inline("afterAll"), deadlineMs)).includes(MESSAGE));
});
