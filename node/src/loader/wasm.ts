// Runs the package on the WebAssembly module.
import { SLOTS } from "../engine/ffi.js";
import { type Hot, type WasmPart, hot, install, platform } from "../engine/engine.js";
import { errorOf } from "../engine/error.js";
import { bytesOf, lengthOf, pack } from "../engine/key.js";
import { instantiate } from "./instance.js";

/** The default size of the key buffer. UTF-8 needs at most three bytes per UTF-16 code unit. */
const ROOM = 4096;
/** The largest buffer that is kept after a long key. */
const KEPT = 1 << 16;

/** The engine methods that hash keys, and so need the seed. */
const SEEDED = /^(refund|undo|settle|charge|block|usage|reset|restore|ready|check_all)$/;

/** Loads the module. It uses neither the clock nor randomness, which an edge worker lacks during startup. */
export function useWasm(module: WasmPart): void {
  const { exports, engine, slotsAt } = instantiate(compiled(contentOf(module)));
  const { memory, check } = exports;
  const encoder = new TextEncoder();
  let [start, room, bytes] = [0, 0, new Uint8Array()];
  let isSeeded = false;
  /** Whether a call is running. Between calls it is true only if a call was aborted. */
  let isBusy = false;

  /** Recreates the views of the module's memory. Growing the memory detaches the old ones. */
  function refreshViews(): void {
    const { buffer } = memory;
    bytes = new Uint8Array(buffer, start, room);
    Object.assign(hot, { slots: new Float64Array(buffer, slotsAt, SLOTS), integers: new Int32Array(buffer, slotsAt, 2 * SLOTS) });
  }

  /** A call can be aborted by a trap, by a stack overflow, or by the time limit of `node:vm`, which no `catch` sees. */
  function enter(needsSeed: boolean): void {
    if (isBusy) throw broken(undefined);
    if (!isSeeded && needsSeed) seed();
    isBusy = true;
  }

  function leave(): void {
    isBusy = false;
    if (bytes.length === 0) refreshViews();
  }

  /** Sets a random seed for the hash, so that an attacker cannot choose keys that collide. */
  function seed(): void {
    const [own, shared] = crypto.getRandomValues(new BigUint64Array(2));
    exports.seed(own as bigint, shared as bigint);
    isSeeded = true;
  }

  function guard<Values extends unknown[], T>(run: (...values: Values) => T, needsSeed = false) {
    return (...values: Values): T => {
      enter(needsSeed);
      try {
        const result = run(...values);
        leave();
        return result;
      } catch (thrown) {
        const error = errorOf(thrown);
        if (error !== undefined) leave();
        throw error ?? broken(thrown);
      }
    };
  }

  /** Resizes the buffer. */
  function reserve(length: number): void {
    // A greater number would wrap around.
    const at = length < 2 ** 32 ? guard(exports.buffer)(length) >>> 0 : 0;
    if (at === 0) {
      const message = `wasm has no memory for a key of ${length} bytes`;
      throw Object.assign(new RangeError(message), { code: "unsupported", number: 0, field: "key", offset: null });
    }
    [start, room] = [at, length];
    refreshViews();
  }

  /** Writes a key to the buffer and returns its length. */
  function write(key: string | Uint8Array): number {
    if (typeof key === "string" && 3 * key.length <= room) return encoder.encodeInto(key, bytes).written;
    const given = typeof key === "string" ? encoder.encode(key) : key;
    if (lengthOf(given) > room) reserve(lengthOf(given));
    bytes.set(given);
    return lengthOf(given);
  }

  function withKey(call: (length: number) => void): (key: string | Uint8Array) => void {
    const run = guard(call, true);
    return (key) => {
      run(write(key));
      if (room > KEPT) reserve(ROOM);
    };
  }

  const parts = new Set<unknown>();
  platform.loadPart = (part) => {
    if (parts.has(part)) return;
    // Each copy of the package has its own function for a part, and the test helpers pass theirs to all copies.
    const content = contentOf(part);
    if (!parts.has(content)) new WebAssembly.Instance(compiled(content), { main: exports as never });
    parts.add(part).add(content);
  };
  reserve(ROOM);
  install(engine, (method, name) => {
    const run = guard(method, SEEDED.test(name));
    // The garbage collector frees too, and nothing would catch an error.
    return /^(free|cancel)/.test(name) ? (...values) => isBusy || run(...values) : run;
  });
  const [checkAny, checkMany] = [withKey(check), withKey(exports.check_many)];
  Object.assign(hot, {
    // Duplicates `checkAny`, so that the JavaScript engine can inline it.
    check(key) {
      if (typeof key !== "string" || key.length > ROOM / 3) return checkAny(key);
      const { written } = encoder.encodeInto(key, bytes);
      enter(true);
      try {
        check(written);
      } catch (thrown) {
        throw broken(thrown);
      }
      leave();
    },
    peek: withKey(exports.peek),
    remaining: withKey(exports.remaining),
    consume: withKey(exports.consume),
    concurrency: withKey(exports.concurrency),
    checkMany: (keys) => checkMany(pack(keys)),
    poll: guard(exports.poll),
    events: guard(exports.events),
  } satisfies Partial<Hot>);
}

function contentOf(part: WasmPart): WebAssembly.Module | string {
  return typeof part === "function" ? part() : part;
}

function compiled(module: WebAssembly.Module | string): WebAssembly.Module {
  return typeof module === "string" ? new WebAssembly.Module(bytesOf(atob(module))) : module;
}

/** Returns the error for use after an aborted call, which may have left the memory inconsistent. */
function broken(cause: unknown): Error {
  const message = "the wasm module trapped or was cut short, and no limiter of it can be used any more";
  return Object.assign(new Error(message, { cause }), { code: "bug", number: 0, field: "", offset: null });
}
