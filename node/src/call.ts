// The arguments and the result of a call about a key.
import { type Decision, read as readDecision, write as writeDecision } from "./decision.js";
import { ANSWER, COST, COUNT, LIMITER, NOW, engine } from "./engine.js";
import { integer, raise } from "./error.js";
import { type KeyLike, encode, readKey } from "./key.js";
import { reportEmptyKey } from "./warning.js";

/**
 * Writes the arguments of a call, and returns the key's bytes. Getters of the caller run before the first slot is
 * written.
 */
export function begin(limiter: number, key: KeyLike, nowMs: number, cost = 1, decision?: Decision): string | Uint8Array {
  // Text comes first, because most keys are text.
  const own = typeof key === "string" ? key : readKey(key);
  if (decision !== undefined) writeDecision(decision);
  const bytes = typeof own === "string" ? own : encode(own);
  if (bytes.length === 0 && !Array.isArray(own)) reportEmptyKey();
  if (!Number.isSafeInteger(cost)) integer("cost", cost);
  const { slots } = engine;
  slots[LIMITER] = limiter;
  slots[COST] = cost;
  slots[NOW] = nowMs;
  slots[COUNT] = typeof own !== "string" && Array.isArray(own) ? own.length : -1;
  return bytes;
}

/** Returns the decision of the last call, or throws its error. */
export function decision(): Decision {
  return (engine.slots[ANSWER] as number) < 0 ? raise() : readDecision(0);
}
