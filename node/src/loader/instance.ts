// The only user of the code that wasm-bindgen generates. The build for Node.js puts `deferred.ts` in its place.
import { connect, Engine, type InitOutput, initSync } from "../generated/bindings.js";

export interface Instance {
  readonly exports: InitOutput;
  readonly engine: Engine;
  /** The offset of the slots in the module's memory. */
  readonly slotsAt: number;
}

export function instantiate(module: WebAssembly.Module): Instance {
  const exports = initSync({ module });
  const engine = new Engine();
  return { exports, engine, slotsAt: connect(engine) };
}
