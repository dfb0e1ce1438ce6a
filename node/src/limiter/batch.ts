// Checks a batch of keys at a single timestamp.
import { BATCH, OUTCOME, FAILED } from "../engine/ffi.js";
import { drainEvents, result } from "../time/calls.js";
import type { Counts } from "./counts.js";
import { type Decision, read as readDecision } from "../engine/decision.js";
import { engine, hot } from "../engine/engine.js";
import { wrongType } from "../engine/error.js";
import { type KeyLike, areText, checkKey, encode, read, readKey } from "../engine/key.js";

export function checkMany(counts: Counts, keys: readonly KeyLike[], cost: number): Decision[] {
  if (!Array.isArray(keys)) wrongType("keys", keys, "a list of keys");
  const ownMs = counts.now();
  // The engine reads the system clock once per batch. Several batches need one timestamp, so it is read here.
  const once = () => (Number.isNaN(ownMs) ? engine.now() : ownMs);
  let runs = read(keys) as readonly (string | Uint8Array)[];
  // WebAssembly has no batch code for the stand-in of a disabled limiter.
  const hasStandIn = counts.active !== counts.number;
  if (hasStandIn || !areText(runs)) {
    const all = runs.map(readKey);
    all.forEach(checkKey);
    if (hasStandIn || all.some(Array.isArray)) {
      const nowMs = once();
      return all.map((key) => (hot.check(counts.begin(key, nowMs, cost)), result()));
    }
    runs = all.map((key) => (typeof key === "string" ? key : encode(key)));
  }
  counts.begin("each", runs.length > BATCH ? once() : ownMs, cost);
  const decisions = new Array<Decision>(runs.length);
  let from = 0;
  do {
    const batch = runs.length > BATCH ? runs.slice(from, from + BATCH) : runs;
    hot.checkMany(batch);
    if (hot.slots[OUTCOME] === FAILED) engine.raise();
    for (let index = 0; index < batch.length; index++) decisions[from++] = readDecision(index);
  } while (from < runs.length);
  drainEvents();
  return decisions;
}
