// The WebAssembly module after an aborted call. The module cannot be used after that, so each test loads another copy.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";

const { Instance } = WebAssembly;
const bug = { name: "Error", code: "bug", message: /the wasm module trapped/ };

/** Loads a copy of the package, with access to its memory and a function that runs before each call of the module. */
async function load(copy, before) {
  let memory;
  WebAssembly.Instance = function (module, imports) {
    const { exports } = new Instance(module, imports);
    memory = exports.memory;
    return { exports: { ...exports, check: (...call) => (before(), exports.check(...call)) } };
  };
  const { Limiter } = await import(`${import.meta.resolve("ratelimit-rs/wasm")}?${copy}`);
  return { Limiter, memory };
}

test("a trap throws an error, and so does every later call", async () => {
  const { Limiter, memory } = await load("trap", () => {});
  const limiter = new Limiter("1/day");
  assert.ok(limiter.allow("ada"));
  const before = new Uint8Array(memory.buffer).slice();
  new Uint8Array(memory.buffer).fill(0xff);
  assert.throws(() => limiter.check("bob"), bug);
  new Uint8Array(memory.buffer).set(before);
  assert.throws(() => limiter.check("bob"), bug, "though the memory is well again");
  assert.throws(() => new Limiter("1/day"), bug);
  assert.throws(() => limiter.size, bug);
});

function interrupt() {
  process.kill(process.pid, "SIGINT");
  for (;;);
}

// Both terminate a script in the same way. A timeout can expire before the call starts, but Windows has no such signal.
const TERMINATION = process.platform === "win32"
  ? [() => { for (;;); }, { code: "ERR_SCRIPT_EXECUTION_TIMEOUT" }, { timeout: 5000 }]
  : [interrupt, { code: "ERR_SCRIPT_EXECUTION_INTERRUPTED" }, { breakOnSigint: true }];

for (const [name, cut, error, options] of [
  ["of which the stack ended", () => { throw new RangeError("Maximum call stack size exceeded"); }, bug],
  ["that is terminated", ...TERMINATION],
]) {
  test(`a call ${name} is the last one, and limiters can still be disposed of and collected`, async () => {
    let before = () => {};
    const { Limiter } = await load(name, () => before());
    const limiter = new Limiter("1/day");
    before = cut;
    assert.throws(() => runInNewContext('limiter.check("ada")', { limiter }, options), error);
    before = () => {};
    assert.throws(() => limiter.check("ada"), bug);
    assert.throws(() => limiter.size, bug);
    limiter[Symbol.dispose]();
  });
}
