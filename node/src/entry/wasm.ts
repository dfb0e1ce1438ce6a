// The entry point for browsers, Deno and other runtimes that can compile WebAssembly. The module is inlined, so nothing
// is fetched.
import module from "../../dist/ratelimit.wasm";
import { useWasm } from "../loader/wasm.js";

export * from "../index.js";
export { default } from "../index.js";

useWasm(module);
