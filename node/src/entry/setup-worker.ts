// Starts the package in edge workers. They cannot compile WebAssembly, so they import a precompiled module.
import module from "../../dist/ratelimit.wasm";
import { type RequestContext, platform } from "../engine/engine.js";
import { useRequestCalls } from "../time/request-calls.js";
import { useWasm } from "../loader/wasm.js";

// Next compiles the module in another realm, and wasm-bindgen would mistake it for bytes.
useWasm(Object.setPrototypeOf(module, WebAssembly.Module.prototype));
useRequestCalls();

// Next and Vercel publish the current request under these symbols.
const globals = globalThis as unknown as Record<symbol, { get(): RequestContext | undefined } | undefined>;
platform.requestContext = () =>
  ["next", "vercel"].map((name) => globals[Symbol.for(`@${name}/request-context`)]?.get()).find((found) => found?.waitUntil);
