// Collects the warnings of each test.
import assert from "node:assert/strict";
import { beforeEach } from "node:test";
import { onWarning } from "ratelimit-rs";

export const warnings = [];
onWarning((warning) => warnings.push(warning));
beforeEach(() => void warnings.splice(0));

/** Checks that exactly these warnings have come since the last call. */
export function expectWarnings(...patterns) {
  const found = warnings.splice(0);
  assert.equal(found.length, patterns.length, JSON.stringify(found));
  found.forEach(({ code, message }, index) => {
    assert.ok(message.startsWith(`${code}: `), message);
    assert.match(message, patterns[index]);
  });
}
