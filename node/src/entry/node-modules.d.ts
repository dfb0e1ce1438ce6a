// The parts of Node.js that the CLI uses. The rest of the package does not need Node.js.
declare module "node:fs" {
  export function existsSync(path: URL): boolean;
  export function readFileSync(path: URL): Uint8Array<ArrayBuffer>;
}
declare module "node:module" {
  export function createRequire(from: string): (name: string) => unknown;
}
declare module "node:wasi" {
  export class WASI {
    constructor(options: object);
    getImportObject(): object;
    start(instance: WebAssembly.Instance): number;
  }
}
