/** A file of the WebAssembly module, in the form that the build gives it for the runtime. */
declare module "*.wasm" {
  const module: import("./engine/engine.js").WasmPart;
  export default module;
}

/** The same, or nothing in a bundle without stores. */
declare module "*.wasm?stores" {
  const module: import("./engine/engine.js").WasmPart | undefined;
  export default module;
}
