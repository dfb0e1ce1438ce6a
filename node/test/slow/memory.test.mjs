// The memory of limiters that are not freed explicitly. Each build runs in its own process.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";

/** The memory of Node.js rises once, by about 9 MiB, within the first 20 rounds. These rounds are not measured. */
const WARM_UP_ROUNDS = 30;
const ROUNDS = 20;
const LIMITERS = 20_000 / ROUNDS;
/** The memory of the limiters of one round. */
const GROWTH = 8 << 20;

const run = promisify(execFile);

/** Defines `wasmBytes`, before the package is loaded. `external` does not include that memory. */
const WATCH_WASM = `
  let memory;
  WebAssembly.Instance = class extends WebAssembly.Instance {
    constructor(module, imports) {
      super(module, imports);
      memory ??= this.exports.memory;
    }
  };
  const wasmBytes = () => memory.buffer.byteLength;
`;

/** Makes limiters without keeping them, and prints the memory of the process after each round. */
const program = (build) => `
  import { Limiter } from ${JSON.stringify(build)};
  import { setImmediate } from "node:timers/promises";
  for (let round = 0; round < ${WARM_UP_ROUNDS + ROUNDS}; round++) {
    for (let made = 0; made < ${LIMITERS}; made++) new Limiter("5/second; sliding 10/minute").allow("ada");
    // The registry is notified in a separate task, after the garbage collection.
    gc();
    await setImmediate();
    await setImmediate();
    console.log(process.memoryUsage().rss);
  }
`;

for (const build of ["ratelimit-rs", "ratelimit-rs/wasm"]) {
  test(`${build}: twenty thousand limiters that are not kept do not increase the memory`, async (context) => {
    const flags = ["--expose-gc", "--input-type=module", "--eval", program(build)];
    const { stdout } = await run(process.execPath, flags, { cwd: import.meta.dirname });
    const rss = stdout.trim().split("\n").map(Number);
    context.diagnostic(`${rss.map((bytes) => bytes >> 20).join(" ")} MiB`);
    assert.equal(rss.length, WARM_UP_ROUNDS + ROUNDS);
    const growth = rss.at(-1) - rss[WARM_UP_ROUNDS - 1];
    assert.ok(growth < GROWTH, `grew by ${growth >> 20} MiB`);
  });

  test(`${build}: a limiter does not keep the process alive and starts no timer`, async () => {
    const program = `
      const { Limiter } = await import(${JSON.stringify(build)});
      const limiter = new Limiter("1/hour");
      limiter.check("ada");
      globalThis.kept = limiter;
      console.log(process.getActiveResourcesInfo().filter((name) => /Time|Immediate|Worker/.test(name)).length);
    `;
    const flags = ["--input-type=module", "--eval", program];
    const { stdout } = await run(process.execPath, flags, { cwd: import.meta.dirname, timeout: 60_000 });
    assert.equal(stdout.trim(), "0");
  });
}

test("wasm: a long key needs its size twice, and little memory is kept after it", async () => {
  const program = `
    import { Limiter } from "ratelimit-rs/wasm";
    const limiter = new Limiter("9/day");
    const { rss } = process.memoryUsage();
    for (const key of ["x".repeat(4e7), new Uint8Array(4e7), ["x".repeat(1e7), "x"]]) limiter.check(key);
    gc();
    console.log((process.memoryUsage().rss - rss) >> 20);
  `;
  const flags = ["--expose-gc", "--input-type=module", "--eval", program];
  const { stdout } = await run(process.execPath, flags, { cwd: import.meta.dirname });
  assert.ok(Number(stdout) < 120, `${stdout} MiB`);
});

test("native: the memory that is reported for an opened limiter is removed when it ends", async () => {
  // Without reported memory the garbage collector would not run. Removing memory that was never reported crashes some engines.
  const program = `
    import { PerformanceObserver, constants } from "node:perf_hooks";
    import { setImmediate } from "node:timers/promises";
    import { Limiter } from "ratelimit-rs";
    const collections = [];
    new PerformanceObserver((list) => collections.push(...list.getEntries())).observe({ entryTypes: ["gc"] });
    const handle = new Limiter("1/day").share();
    for (let opened = 0; opened < 10_000; opened++) Limiter.open(handle);
    for (let opened = 0; opened < 10_000; opened++) Limiter.open(handle)[Symbol.dispose]();
    // The entries are queued in one turn, and delivered in the next.
    for (let turn = 0; turn < 3; turn++) await setImmediate();
    console.log(collections.filter(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR).length);
  `;
  const flags = ["--input-type=module", "--eval", program];
  const { stdout } = await run(process.execPath, flags, { cwd: import.meta.dirname });
  assert.ok(Number(stdout) > 0, "the collector came");
});

test("native: limiters of a copy of the package end with it, because test runners load one for each file", async (context) => {
  const program = `
    import { readFileSync } from "node:fs";
    import { createRequire } from "node:module";
    import { setImmediate } from "node:timers/promises";
    import { createContext, runInContext } from "node:vm";
    const require = createRequire(import.meta.resolve("ratelimit-rs"));
    const source = readFileSync(require.resolve("ratelimit-rs"), "utf8");
    function addon(name) {
      const module = { exports: {} };
      process.dlopen(module, require.resolve(name));
      return module.exports;
    }
    function copy() {
      const globals = { performance, process, TextDecoder, TextEncoder };
      const load = runInContext("((module, exports, require) => {" + source + "\\n})", createContext(globals));
      const module = { exports: {} };
      load(module, module.exports, addon);
      return module.exports;
    }
    // Each limiter takes 2 MB.
    for (let round = 0; round < 30; round++) {
      const limiter = new (copy().Limiter)("1/day");
      for (let key = 0; key < 20_000; key++) limiter.allow("key-" + key);
      gc();
      await setImmediate();
      await setImmediate();
      if (round % 10 === 9) console.log(process.memoryUsage().rss >> 20);
    }
  `;
  const flags = ["--expose-gc", "--input-type=module", "--eval", program];
  const { stdout } = await run(process.execPath, flags, { cwd: import.meta.dirname });
  const rss = stdout.trim().split("\n").map(Number);
  context.diagnostic(`${rss.join(" ")} MiB`);
  assert.ok(rss[2] - rss[0] < 16, `grew by ${rss[2] - rss[0]} MiB`);
});

test("native: keys are stored outside of JavaScript's heap and are freed with their limiter", async () => {
  const program = `
    import { Limiter } from "ratelimit-rs";
    const limiter = new Limiter("1/day", { maxIdentities: 1_000_000 });
    const [heap, rss] = [process.memoryUsage().heapUsed, process.memoryUsage().rss];
    for (let key = 0; key < 500_000; key++) limiter.allow("tenant-0001/route-000001/user-" + (1e9 + key));
    gc();
    const after = process.memoryUsage();
    limiter[Symbol.dispose]();
    console.log(JSON.stringify([after.heapUsed - heap, after.rss - rss, process.memoryUsage().rss - rss]));
  `;
  const flags = ["--expose-gc", "--input-type=module", "--eval", program];
  // With this setting glibc returns every large allocation to the system when it is freed.
  const env = { ...process.env, MALLOC_MMAP_THRESHOLD_: "65536" };
  const { stdout } = await run(process.execPath, flags, { cwd: import.meta.dirname, env });
  const [heap, held, left] = JSON.parse(stdout);
  assert.ok(heap < 2 << 20, `${heap} bytes of the heap`);
  assert.ok(held > 20 << 20, `${held} bytes held, so little cannot be all`);
  assert.ok(left < held / 2, `${left} bytes left of ${held}`);
});

test("the cache of views does not keep a long policy string", async () => {
  const program = `
    import { Limiter } from "ratelimit-rs";
    const limiter = new Limiter("1/day");
    const heap = () => (gc(), process.memoryUsage().heapUsed);
    const before = heap();
    for (let limit = 1; limit <= 64; limit++) limiter.withLimits((limit + "/day").padEnd(1 << 16));
    console.log(JSON.stringify([heap() - before, limiter.withLimits("9/day".padEnd(1 << 16)).remaining("ada")]));
  `;
  const flags = ["--expose-gc", "--input-type=module", "--eval", program];
  const { stdout } = await run(process.execPath, flags, { cwd: import.meta.dirname });
  const [bytes, remaining] = JSON.parse(stdout);
  assert.ok(bytes < 1 << 20, `${bytes} bytes of the heap`);
  assert.equal(remaining, 9);
});

for (const [policies, mostBytes] of [["100/hour", 16e6], ["5/second; 1000/day", 28e6]]) {
  test(`WebAssembly holds 100,000 keys of "${policies}" in ${mostBytes} bytes`, async () => {
    const program = `
      ${WATCH_WASM}
      const { Limiter } = require("ratelimit-rs/wasm");
      const limiter = new Limiter("${policies}");
      const before = wasmBytes();
      for (let key = 0; key < 100_000; key++) limiter.checkAt("client-" + key, 0);
      console.log(JSON.stringify([limiter.size, wasmBytes() - before]));
    `;
    const { stdout } = await run(process.execPath, ["--eval", program], { cwd: import.meta.dirname });
    const [size, bytes] = JSON.parse(stdout);
    assert.equal(size, 100_000);
    assert.ok(bytes > mostBytes / 4 && bytes <= mostBytes, `${bytes} bytes`);
  });
}

test("the cache of client addresses does not keep the headers that they came from", async () => {
  const program = `
    const { ipKeyGenerator } = require("ratelimit-rs/express");
    for (let client = 0; client < 5000; client++) {
      const header = "2001:db8:1234::" + client + ",".padEnd(15_000, "x");
      ipKeyGenerator(header.split(",")[0]), ipKeyGenerator(header);
    }
    gc();
    console.log(String(process.memoryUsage().heapUsed));
  `;
  const { stdout } = await run(process.execPath, ["--expose-gc", "--eval", program], { cwd: import.meta.dirname });
  assert.ok(Number(stdout) < 20e6, `${stdout} bytes`);
});

test("100,000 aborted waiters free their memory", async () => {
  const program = `
    import { Limiter } from "ratelimit-rs";
    const limiter = new Limiter("1/366d", { maxWaiters: 100_000 });
    limiter.check("ada");
    async function round(count) {
      const controller = new AbortController();
      const waits = Array.from({ length: count }, () => limiter.consume("ada", { timeoutMs: Infinity, signal: controller.signal }));
      controller.abort();
      for (const wait of waits) await wait.catch(() => {});
    }
    const used = () => { gc(); const { heapUsed } = process.memoryUsage(); return heapUsed; };
    await round(1000);
    const before = used();
    await round(100_000);
    await new Promise((turn) => setImmediate(turn));
    console.log(used() - before);`;
  const flags = ["--expose-gc", "--input-type=module", "--eval", program];
  const bytes = Number((await run(process.execPath, flags, { cwd: import.meta.dirname })).stdout);
  assert.ok(bytes < 5_000_000, `${bytes} bytes are left`);
});

test("a promise of a store function that never settles does not make later checks keep memory", async () => {
  // WebAssembly shows the memory of the Rust code exactly. The first check is still waiting at the end.
  const program = `
    ${WATCH_WASM}
    const { shared } = await import("ratelimit-rs/wasm");
    const store = (key) => (key.endsWith("lost") ? new Promise(() => {}) : Promise.resolve(1));
    const limiter = shared("100/day", { name: "api", store, deadlineMs: 3_600_000 });
    async function bytesAfter(checks) {
      for (let check = 0; check < checks; check++) await limiter.check("ada");
      gc();
      return wasmBytes();
    }
    void limiter.check("lost");
    const before = await bytesAfter(100);
    console.log(String((await bytesAfter(20_000)) - before));
    process.exit();
  `;
  const flags = ["--expose-gc", "--input-type=module", "--eval", program];
  const { stdout } = await run(process.execPath, flags, { cwd: import.meta.dirname });
  assert.ok(Number(stdout) < 200_000, `${stdout} bytes`);
});
