// The parts of the WebAssembly module. Each is loaded on first use, and bundlers drop those that are unreachable.
// `bindings/wasm/glue/src/reach.rs` lists the methods and the parent of each.
//
// Wrangler uploads every part that an imported file names. A part that no middleware needs is therefore imported by the
// file that uses it, and not here.
import http from "../../dist/http.wasm";
import records from "../../dist/records.wasm";
import stores from "../../dist/stores.wasm";
// A bundle without stores gets nothing here.
import waiting from "../../dist/waiting.wasm?stores";
import { type Engine, type WasmPart, engine, platform } from "./engine.js";
import { fail } from "./error.js";

/** Returns the engine with a part loaded. Its parent must be loaded before the engine is used. */
export function load(part: WasmPart | undefined): Engine {
  if (part === undefined) fail("unsupported", "store", "this bundle has no stores. Build it without the condition ratelimit-memory");
  platform.loadPart?.(part);
  return engine;
}

export const withHttp = (): Engine => load(http);
export const withStores = (): Engine => (load(waiting), load(stores));
/** Returns the parts that `withStores` loads, for another copy of the package. */
export const storeParts = (): WasmPart[] => [waiting as WasmPart, stores];
export const withRecords = (): Engine => (withStores(), load(records));
