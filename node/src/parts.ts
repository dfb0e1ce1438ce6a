// The parts of the WebAssembly module. Each is loaded on first use, and bundlers drop those that are unreachable.
// `bindings/wasm/glue/src/reach.rs` lists the methods of each.
import all from "../dist/all.wasm";
// Stores share code with this part. A bundle without stores gets nothing here.
import allForStores from "../dist/all.wasm?stores";
import http from "../dist/http.wasm";
import pause from "../dist/pause.wasm";
import redis from "../dist/redis.wasm";
import stores from "../dist/stores.wasm";
import { type Engine, engine, platform } from "./engine.js";
import { fail } from "./error.js";

function load(part: WebAssembly.Module | string | undefined): Engine {
  if (part === undefined) fail("unsupported", "store", "this bundle has no stores. Build it without the condition ratelimit-memory");
  platform.loadPart?.(part);
  return engine;
}

// Each returns the engine with that part loaded, and those that it needs.
export const withAll = (): Engine => load(all);
export const withHttp = (): Engine => load(http);
export const withPause = (): Engine => load(pause);
export const withStores = (): Engine => (load(allForStores), withHttp(), load(stores));
export const withRedis = (): Engine => (withStores(), load(redis));
