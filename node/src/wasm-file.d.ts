/** The WebAssembly module: its bytes in Base64, or in a worker the compiled module. */
declare module "*.wasm" {
  const module: string | WebAssembly.Module;
  export default module;
}

/** The same, or nothing in a bundle without stores. */
declare module "*.wasm?stores" {
  const module: string | WebAssembly.Module | undefined;
  export default module;
}
