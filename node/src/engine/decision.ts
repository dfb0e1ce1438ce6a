import { DECISION_LENGTH, LIST } from "./ffi.js";
import { hot } from "./engine.js";
import { asWritten, integer, wrongType } from "./error.js";

/** Indexed by the engine's number for each kind. */
const KINDS = ["allowed", "denied", "saturated", "exceeds_limit"] as const;

/** The outcome of a check. Only `allowed` takes permits. */
export type Kind = (typeof KINDS)[number];

/**
 * The result of a check: whether it was allowed, how many permits remain, and how long to wait. Durations are in
 * milliseconds from the time of the check.
 *
 * A decision is a plain object and always truthy, so test `decision.allowed`. It survives JSON and structured cloning,
 * so another process can refund or settle it.
 */
export interface Decision {
  /**
   * The outcome. `allowed`: the permits were taken. `denied`: too few remain right now. `saturated`: the key is new and
   * the limiter already holds `maxIdentities` keys. `exceeds_limit`: the cost is above the limit, so waiting never
   * helps.
   */
  readonly kind: Kind;
  /** Whether `kind` is `allowed`. */
  readonly allowed: boolean;
  /** The limit, or bucket capacity, of the policy that `policy` refers to. */
  readonly limit: number;
  /** The permits that can still be taken right now: the minimum over all policies. */
  readonly remaining: number;
  /**
   * Milliseconds until the same call would be allowed, if nothing else takes permits. It is 0 when allowed, and `null`
   * if waiting never helps.
   */
  readonly retryAfterMs: number | null;
  /** Milliseconds until `remaining` next increases, or 0 if no permits are in use. */
  readonly resetAfterMs: number;
  /** The index, in the limiter's `policies`, of the policy with the fewest permits left or the longest wait. */
  readonly policy: number;
  /** The number of permits requested. */
  readonly cost: number;
  /** The time of the decision in milliseconds. It is Unix time unless you supplied a clock or a timestamp. */
  readonly atMs: number;
  /** `true` if the decision was made without the store, because it was busy or had failed, or if a cluster has lost a process. Absent otherwise. */
  readonly degraded?: true;
  /**
   * Who made a degraded decision: `"local"` for the local fallback, `"nobody"` if the limiter failed open or closed, or
   * `"store"` for a cached denial. Absent unless `degraded` is set. A refund goes to whoever counted.
   */
  readonly decidedBy?: (typeof DECIDERS)[number];
  /** `true` if `consume` gave up because the permits are not available within its timeout. Absent otherwise. */
  readonly timedOut?: true;
  /** `true` if the call was denied because of `block` or a lockout. Absent otherwise. */
  readonly blocked?: true;
}

/** Bit flags of an encoded decision. */
const DEGRADED = 1;
const TIMED_OUT = 2;
const BLOCKED = 4;
/** Added to the kind that the engine receives if the key is blocked. */
const BLOCKED_KIND = 16;
/** The bits above the flags are an index into this list. */
const DECIDERS = ["store", "local", "nobody"] as const;

/** Decodes the decision at `index` of the result list. `bindings/javascript/src/decision.rs` encodes it. */
export function read(index: number): Decision {
  const { slots, integers } = hot;
  const at = LIST + index * DECISION_LENGTH;
  const from = 2 * at;
  const policy = integers[from + 1] as number;
  const limit = integers[from + 2] as number;
  const remaining = integers[from + 3] as number;
  const cost = integers[from + 4] as number;
  const atMs = slots[at + 6] as number;
  if (integers[from + 7] === 1) {
    // Fast path: every number is a small integer. Reading them before creating the object lets the JavaScript engine
    // write each property only once.
    const resetAfterMs = integers[from + 6] as number;
    return { kind: "allowed", allowed: true, limit, remaining, retryAfterMs: 0, resetAfterMs, policy, cost, atMs };
  }
  return readAny(at);
}

// V8 gives all objects with these properties one hidden class, and replaces it when an integer property first receives
// a double. Code compiled around that time can stay at half speed. This object makes every property generic from the
// start.
read.shape = {
  kind: null, allowed: null, limit: null, remaining: null, retryAfterMs: null, resetAfterMs: null, policy: null, cost: null,
  atMs: null,
};

/** The slow path. It is a separate function so that `read` stays short enough to be inlined. */
function readAny(at: number): Decision {
  const { slots, integers } = hot;
  const from = 2 * at;
  const kind = integers[from] as number;
  const retryAfterMs = slots[at + 5] as number;
  const decision: Decision = {
    kind: KINDS[kind] as Kind,
    allowed: kind === 0,
    limit: (integers[from + 2] as number) >>> 0,
    remaining: (integers[from + 3] as number) >>> 0,
    retryAfterMs: retryAfterMs < 0 ? null : small(retryAfterMs),
    resetAfterMs: small(slots[at + 4] as number),
    policy: integers[from + 1] as number,
    cost: (integers[from + 4] as number) >>> 0,
    atMs: slots[at + 6] as number,
  };
  const flags = integers[from + 5] as number;
  if (flags === 0) return decision;
  return {
    ...decision,
    ...(flags & DEGRADED && { degraded: true, decidedBy: DECIDERS[flags >> 3] ?? "store" }),
    ...(flags & TIMED_OUT && { timedOut: true }),
    ...(flags & BLOCKED && { blocked: true }),
  };
}

/** Converts to a small integer where possible, which avoids a heap allocation. */
function small(number: number): number {
  const integer = number | 0;
  return integer === number ? integer : number;
}

/** Encodes a decision for the engine. */
export function numbers(decision: Decision): number[] {
  const { policy, limit, remaining, cost, resetAfterMs, retryAfterMs, atMs } = decision;
  const kind = kindOf(decision) + (decision.blocked ? BLOCKED_KIND : 0);
  return [kind, policy, limit, remaining, cost, resetAfterMs, retryAfterMs ?? -1, atMs];
}

/** Encodes a decision's kind. A degraded decision gets a higher number, which also carries `decidedBy`. */
function kindOf({ kind, degraded, decidedBy }: Decision): number {
  return KINDS.indexOf(kind) + (degraded ? KINDS.length * (1 + DECIDERS.indexOf(decidedBy ?? "store")) : 0);
}

/** Validates a decision from the user, and encodes the parts that a refund needs. */
export function given(decision: Decision): Float64Array {
  if (typeof decision !== "object" || decision === null) wrongType("decision", decision, "what check returned");
  if ("then" in decision) wrongType("decision", decision, "awaited: write await limiter.check(key)");
  if (!KINDS.includes(decision.kind)) wrongType("decision.kind", decision.kind, "what check returned");
  const { cost, atMs, decidedBy } = decision;
  if (decision.degraded && !DECIDERS.includes(decidedBy ?? "store")) wrongType("decision.decidedBy", decidedBy, "what check returned");
  // The driver finds the late grant of a degraded decision by these fields.
  const { limit, remaining } = decision.degraded ? decision : { limit: 0, remaining: 0 };
  return asWritten({ cost: ["decision.cost", cost], now_ms: ["decision.atMs", atMs] }, () =>
    Float64Array.of(kindOf(decision), 0, Number(limit), Number(remaining), integer("cost", cost), 0, 0, integer("now_ms", atMs)));
}
