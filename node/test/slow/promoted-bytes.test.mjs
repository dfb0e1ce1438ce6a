// A request that a limit keeps alive is promoted to V8's old generation, and stays there until a full collection.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";

/** A whole request has over 3,000 bytes. */
const MOST_BYTES = 1000;

const FLAGS = [
  "--expose-gc",
  // The optimizing compilers hide the promotion or add their own, after a number of requests that varies.
  "--no-turbofan",
  "--no-maglev",
  // Many scavenges, and no background thread that frees memory during one.
  "--max-semi-space-size=1",
  "--single-threaded-gc",
];

const run = promisify(execFile);

for (const application of [
  "Fastify, onDenied",
  "Fastify, a concurrency limit",
  "Express, onDenied and a rollback",
  "Express, a refund with a lockout",
]) {
  test(`${application}: at most ${MOST_BYTES} bytes of a request are promoted`, async (context) => {
    const program = join(import.meta.dirname, "promoted-bytes.mjs");
    const { stdout } = await run(process.execPath, [...FLAGS, program, application]);
    const bytes = Number.parseInt(stdout, 10);
    context.diagnostic(`${bytes} bytes`);
    assert.ok(bytes <= MOST_BYTES, `${bytes} bytes`);
  });
}
