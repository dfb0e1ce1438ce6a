// The FFI boundary between this package and its Rust code, for both the native addon and WebAssembly.
import type { ClusterStatus } from "../stores/cluster.js";
import type { Engine as Generated } from "../generated/bindings.js";

type CamelCased<Name> = Name extends `${infer Head}_${infer Rest}` ? `${Head}${Capitalize<CamelCased<Rest>>}` : Name;

/** The class `Engine` of `bindings/javascript`. Where WebAssembly returns a `Float64Array`, the addon returns an array. */
export type Engine = { readonly [Name in keyof Generated as CamelCased<Name>]: Generated[Name] };

type KeyPart = string | Uint8Array;

/** A file of the WebAssembly module: compiled in a worker, and otherwise in Base64. In Node.js a function reads that. */
export type WasmPart = WebAssembly.Module | string | (() => string);

/** The calls of `bindings/javascript/src/hot.rs`. They read numeric arguments from `slots`, and write results there. */
export interface Hot {
  /** Read it again after each call into Rust: it is replaced when WebAssembly memory grows. */
  readonly slots: Float64Array;
  /** The same memory as integers, for decisions. */
  readonly integers: Int32Array;
  check(key: KeyPart): void;
  peek(key: KeyPart): void;
  remaining(key: KeyPart): void;
  consume(key: KeyPart): void;
  concurrency(key: KeyPart): void;
  checkMany(keys: readonly KeyPart[]): void;
  poll(): void;
  events(): void;
}

/** The functions that only the native addon has. */
export interface Native {
  inFile(policies: Float64Array, options: Uint8Array, path: string): number;
  inCluster(policies: Float64Array, options: Uint8Array, membership: object): number;
  join(addresses: readonly string[], options: Uint8Array, maxIdentities: number | undefined): object;
  leave(membership: object, deadlineMs: number): number;
  leaveAll(deadlineMs: number): number;
  clusterStatus(limiter: number): ClusterStatus | null;
  capsKeys(limiter: number): boolean;
  share(limiter: number): number;
  openShared(handle: number): number;
  expectSeveralPolicies(name: string): void;
  /** Subscribes to events from other threads. */
  listen(): void;
  /** Reports the limiters' native memory to the garbage collector. */
  weigh(): void;
}

/** What an edge platform offers for the current request. */
export interface RequestContext {
  /** Keeps the request running after its response, until the promise settles. */
  waitUntil?(promise: Promise<unknown>): void;
}

// Each entry point fills these in at load. The JavaScript engine treats properties that never change afterwards as
// constants.
export const engine = {} as Engine;
export const hot = {} as Hot;
export const platform: {
  native?: Native;
  /** Whether the addon is loaded, on a system that has the file store. */
  hasFileStore?: boolean;
  /** How to get the addon, on a platform that can have it. */
  advice?: string;
  /** Loads a part of the WebAssembly module, unless it is already loaded. */
  loadPart?(part: WasmPart): void;
  /** Set only where the end of a request cancels its I/O. */
  requestContext?(): RequestContext | undefined;
} = {};

export function camelCased(name: string): string {
  return name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
}

type Method = (...values: unknown[]) => unknown;

/** Fills `engine` with the methods of the generated class. `guard` wraps each in the platform's error handling. */
export function install(generated: object, guard: (method: Method, name: string) => Method): void {
  const methods = Object.getPrototypeOf(generated);
  for (const name of Object.getOwnPropertyNames(methods)) {
    Object.assign(engine, { [camelCased(name)]: guard(methods[name].bind(generated), name) });
  }
}
