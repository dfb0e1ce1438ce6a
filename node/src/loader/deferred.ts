// In Node.js the WebAssembly and `instance.ts` are in a file of their own, so that a program with the addon never parses
// them. The build routes their imports here.
import type { Instance } from "./instance.js";

interface WasmFile {
  instantiate(module: WebAssembly.Module): Instance;
  /** Each part in Base64, by its file name. */
  readonly parts: Record<string, string>;
}

declare const require: (name: string) => unknown;

/** Kept here, because Jest may have reset or closed its registry of modules by the time a part is needed. */
let file: WasmFile | undefined;

function load(): WasmFile {
  // Bundlers and file tracers find the file only by a plain `require` of a literal.
  file ??= require("./node-wasm.cjs") as WasmFile;
  return file;
}

export const instantiate = (module: WebAssembly.Module): Instance => load().instantiate(module);

export const readPart = (name: string): string => load().parts[name] as string;
