// Runs the garbage collector at a chosen moment.
import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

setFlagsFromString("--expose-gc");
export const gc = runInNewContext("gc");

/** Collects garbage over several turns of the event loop, so that finalizers run too. */
export async function collectGarbage() {
  for (let round = 0; round < 5; round++) {
    await nextTurn();
    gc();
  }
}
