import type { Places } from "./concurrency/places.js";
import type { Copy } from "./copies.js";
import type { Weak } from "./engine/weak.js";
import type { shared } from "./stores/shared.js";
import type { Clock } from "./time/clock.js";

/** The version of the package, which the build fills in. */
declare const VERSION: string;

/** What reopens the counters of a shared limiter. */
export interface Place {
  readonly policies: string;
  readonly name: string;
  /** An object is held weakly, because it may refer to the limiter. */
  readonly store: string | Weak<object>;
  readonly maxIdentities: number | undefined;
  /** The ID and the `shared` of the copy that opened it. No other copy accepts its store object. */
  readonly copyId: number;
  readonly open: Weak<typeof shared>;
}

/** A limiter that middleware uses. */
export type Registered = Weak<{ clear?(): unknown }> & { place?: Place; countsOnly?: boolean };

/** One call of a test helper that is in effect for all limiters. Without a clock it disables them. */
export interface Switch {
  readonly clock?: Clock;
  /** Applies all switches to a copy. */
  readonly divert: (copy: Copy) => void;
}

/** What all copies of the package in one realm share. After `jest.resetModules()`, each import loads another copy. */
interface Realm {
  lastCopyId: number;
  readonly copies: Set<Weak<Copy>>;
  readonly switches: Set<Switch>;
  /** One item for each call of `disableLimits` that is in effect. */
  readonly disabled: Set<object>;
  readonly limiters: Set<Registered>;
  /** Those among them with counters in a store that were collected since the last `clearLimits`. */
  readonly dropped: Map<string, Registered>;
}

function joinRealm(): Realm {
  const name = Symbol.for(`ratelimit-rs@${VERSION}`);
  const realm: Realm = Reflect.get(globalThis, name) ?? {
    lastCopyId: 0, copies: new Set(), switches: new Set(), disabled: new Set(), limiters: new Set(), dropped: new Map(),
  };
  realm.lastCopyId += 1;
  // Unlike an assignment, this does not throw if the global object is frozen.
  Reflect.set(globalThis, name, realm);
  return realm;
}

const { lastCopyId, ...ofRealm } = joinRealm();

/**
 * The state of middleware, test helpers and concurrency limits. It lives here because a program can load their entry
 * points twice: by `import` and by `require`.
 */
export const attached: Omit<Realm, "lastCopyId"> & {
  readonly copyId: number;
  /** Whether a call of `disableLimits` with `everything` is in effect. */
  isAllDisabled?: boolean;
  /** Whether a store over the user's functions was created, so that the engine's code for stores is loaded. */
  hasClientStores?: boolean;
  /** The concurrency limits in memory, with or without middleware. */
  places?: Set<Weak<Places>>;
  lastLeaseId: number;
} = { ...ofRealm, copyId: lastCopyId, lastLeaseId: 0 };
