/** The WebAssembly module: its bytes, or in a worker the compiled module. */
declare module "*.wasm" {
  const module: Uint8Array<ArrayBuffer> & WebAssembly.Module;
  export default module;
}
