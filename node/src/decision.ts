import { DECISION_LENGTH, LIST } from "./border.js";
import { hot } from "./engine.js";
import { integer, wrongType } from "./error.js";

/** By their numbers in the engine. */
const KINDS = ["allowed", "denied", "saturated", "exceeds_limit"] as const;

/** The four kinds of a decision. Only `allowed` takes permits. */
export type Kind = (typeof KINDS)[number];

/**
 * Says whether a call is allowed, what is left and how long to wait. It is a plain object, which is always true: test
 * `decision.allowed`. Waits are in milliseconds and begin at the time of the call.
 */
export interface Decision {
  /**
   * `allowed`: the permits are taken. `denied`: not enough is left now. `saturated`: the key is new and the table is
   * full. `exceeds_limit`: the cost is greater than the limit, so waiting never helps.
   */
  readonly kind: Kind;
  /** Whether `kind` is `allowed`. */
  readonly allowed: boolean;
  /** The limit of the policy that the decision refers to. */
  readonly limit: number;
  /** Permits that can still be taken at once; the smallest number of all policies. */
  readonly remaining: number;
  /** How long to wait until the same call succeeds, if no other call takes permits; `null` if waiting never helps. */
  readonly retryAfterMs: number | null;
  /** How long until `remaining` increases; 0 if nothing is taken. */
  readonly resetAfterMs: number;
  /** Index of that policy in the limiter's policies. */
  readonly policy: number;
  /** Permits that the call asked for. */
  readonly cost: number;
  /** The time of the decision. */
  readonly atMs: number;
  /**
   * `true` if the folder or the store of a shared limiter was busy or had failed. Else it is not there.
   */
  readonly degraded?: true;
  /** Who has counted a degraded decision; `"local"` is a limiter in this process. A refund goes there. */
  readonly decidedBy?: (typeof DECIDERS)[number];
  /** `true` if `consume` gave up because its timeout is too short. Else it is not there. */
  readonly timedOut?: true;
  /** `true` if the call is denied because of `block` or a lockout. Else it is not there. */
  readonly blocked?: true;
}

/** Flags in the numbers of a decision. */
const DEGRADED = 1;
const TIMED_OUT = 2;
const BLOCKED = 4;
/** Above the flags is an index in this list. */
const DECIDERS = ["store", "local", "nobody"] as const;

/** Reads a decision of the list, as `bindings/javascript/src/decision.rs` writes it. */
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
    // All numbers are small. They are read before the object is made, so the JavaScript engine writes each property
    // once.
    const resetAfterMs = integers[from + 6] as number;
    return { kind: "allowed", allowed: true, limit, remaining, retryAfterMs: 0, resetAfterMs, policy, cost, atMs };
  }
  return readAny(at);
}

// V8 gives all objects with these properties one class, and replaces it when an integer property first gets another number.
// Code that was compiled around that time can stay at half its speed. With this object each property can hold any value.
read.shape = {
  kind: null, allowed: null, limit: null, remaining: null, retryAfterMs: null, resetAfterMs: null, policy: null, cost: null,
  atMs: null,
};

/** It is a function of its own, so that the usual case is short enough to be inlined. */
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

/** Returns the same number as a small integer if it is one, which needs no allocation. */
function small(number: number): number {
  const integer = number | 0;
  return integer === number ? integer : number;
}

/** Returns a decision as the engine reads it. */
export function numbers(decision: Decision): number[] {
  const { policy, limit, remaining, cost, resetAfterMs, retryAfterMs, atMs } = decision;
  return [kindOf(decision), policy, limit, remaining, cost, resetAfterMs, retryAfterMs ?? -1, atMs];
}

/** Returns the number of a decision's kind. A degraded decision has a higher one, which also says who made it. */
function kindOf({ kind, degraded, decidedBy = "store" }: Decision): number {
  return KINDS.indexOf(kind) + (degraded ? KINDS.length * (1 + DECIDERS.indexOf(decidedBy)) : 0);
}

/** Returns the numbers that are needed to give permits back, or throws if this is no decision. */
export function given(decision: Decision): Float64Array {
  if (typeof decision !== "object" || decision === null) wrongType("decision", decision, "what check returned");
  if ("then" in decision) wrongType("decision", decision, "awaited: write await limiter.check(key)");
  if (!KINDS.includes(decision.kind)) wrongType("decision.kind", decision.kind, "what check returned");
  return new Float64Array([kindOf(decision), 0, 0, 0, integer("cost", decision.cost), 0, 0, integer("now_ms", decision.atMs)]);
}
