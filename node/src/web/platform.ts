import type { Policy } from "../policy.js";
import type { Taken } from "./charges.js";
import type { Options } from "./options.js";
import type { Warn } from "./warnings.js";

/** A value, or a promise of it. */
export type MaybePromise<T> = T | PromiseLike<T>;

/**
 * Calls `next` with the value: at once, unless it is a promise. So a request waits only if something is asynchronous.
 */
export function then<T, U>(value: MaybePromise<T>, next: (value: T) => MaybePromise<U>): MaybePromise<U> {
  return isPromise(value) ? value.then(next) : next(value);
}

export function isPromise<T>(value: MaybePromise<T>): value is PromiseLike<T> {
  // Promises of a worker's remote calls are functions.
  return ((typeof value === "object" && value !== null) || typeof value === "function") && "then" in value;
}

/**
 * How a framework gives a request. `R` is what it calls the request; `C` is its second argument, such as the response
 * of Express or the environment of a worker.
 */
export interface Platform<R, C> {
  /** Whether requests have a client address. If not, an option has to say where the key comes from. */
  readonly hasAddress: boolean;
  method(request: R): string;
  /** Returns the lines of a header in their order. The name is in lower case. */
  lines(request: R, name: string): readonly string[];
  /** Returns the client's address as the framework knows it, which may have been told to trust proxies. */
  address(request: R, context: C): string | undefined;
  /** Returns the address of the connection, which no header can change. */
  peer(request: R, context: C): string | undefined;
  /** Returns the object that stands for the request in every middleware, whatever framework it is for. */
  identity(request: R): object;
  /** Whether this is one of several processes that serve the same clients. */
  readonly isWorker?: boolean;
  /** Returns whether the framework believes every forwarding header. */
  trustsAll?(request: R): boolean;
  /** Returns the method and the pattern of the request's route, where a limit for all routes can know it. */
  readonly route?: (request: R) => string;
  /** What to write so that a limit runs after a login, for a warning. */
  readonly runLater?: string;
  /** Checks the options that only this framework has, and separates them from the others. */
  translate?(options: Options<R, C>, warn: Warn): [common: Options<R, C>, own: object];
  /** Is called with each decision, and the policy that it refers to. */
  decided?(taken: Taken<R, C>, policy: Policy, options: Options<R, C>): void;
}
