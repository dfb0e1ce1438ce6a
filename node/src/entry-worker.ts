// Workers import WebAssembly as a compiled module. They cannot compile one themselves.
import module from "../dist/ratelimit.wasm";
import { useRequestCalls } from "./request-calls.js";
import { useWasm } from "./wasm.js";

export * from "./index.js";
export { default } from "./index.js";

// Next compiles the module in another realm, and wasm-bindgen would take it for bytes.
useWasm(Object.setPrototypeOf(module, WebAssembly.Module.prototype));
useRequestCalls();
