// Diverts the calls of all limiters to stand-ins. It replaces two getters, so other programs have no code for it.
import part from "../../dist/testing.wasm";
import type { Switch } from "../attached.js";
import type { Copy } from "../copies.js";
import { attached, Counts, engine, registerCopy, storeParts, withStores } from "../internal.js";
import type { Clock } from "../time/clock.js";

const { switches } = attached;

// WebAssembly anchors the system clock at its first reading, which must not come from fake timers.
engine.now();

/** Returns the loaded copies of the package. This one is among them even without a limiter, to reach `memory://`. */
function copies(): Copy[] {
  // This throws in a bundle without stores.
  withStores();
  registerCopy(Counts.prototype);
  return [...attached.copies].flatMap((reference) => reference.deref() ?? []);
}

function loadParts({ platform }: Copy): void {
  for (const each of [...storeParts(), part]) platform.loadPart?.(each);
}

function standIn(copy: Copy, counts: Counts, isDisabled: boolean): number {
  const { standIns } = copy;
  // A pending call has its own reference, so stand-ins last only for this tick.
  if (standIns.size === 0) void Promise.resolve(copy).then(freeStandIns);
  const number = standIns.get(counts) ?? copy.engine.standIn(counts.number, isDisabled);
  standIns.set(counts, number);
  return number;
}

function freeStandIns(copy: Copy): void {
  for (const number of copy.standIns.values()) copy.engine.freeLimiter(number);
  copy.standIns.clear();
}

function divert(copy: Copy): void {
  const clocks = [...switches].flatMap(({ clock }) => clock ?? []);
  const [clock, isDisabled] = [clocks.at(-1), clocks.length < switches.size];
  const follows = ({ traits }: Counts) =>
    clock !== undefined && traits.clock === undefined && (traits.store ?? "memory") === "memory";
  loadParts(copy);
  copy.attached.isAllDisabled = isDisabled;
  freeStandIns(copy);
  // A call must leave the sleepers of its clock before that is replaced.
  for (const call of copy.calls) {
    call?.stopSleeping();
    call?.schedule();
  }
  Object.defineProperties(copy.prototype, {
    clock: {
      get(this: Counts) {
        return follows(this) ? clock : this.traits.clock;
      },
    },
    active: {
      get(this: Counts) {
        return this.number !== 0 && (isDisabled || follows(this)) ? standIn(copy, this, isDisabled) : this.number;
      },
    },
  });
}

function apply(changed: Switch, all: readonly Copy[]): void {
  for (const copy of all) divert(copy);
  if (changed.clock !== undefined) clearMemory(true);
}

/** Turns a switch on, and returns a function that turns it off. Without a clock it disables. */
export function turnOn(setting: { readonly clock?: Clock }): () => void {
  const all = copies();
  const own = { ...setting, divert };
  switches.add(own);
  apply(own, all);
  return () => {
    if (switches.delete(own)) apply(own, copies());
  };
}

export function clearMemory(sparesOwnClocks: boolean): void {
  for (const copy of copies()) {
    loadParts(copy);
    copy.engine.clearMemory(sparesOwnClocks);
    for (const reference of copy.attached.places ?? []) {
      const places = reference.deref();
      if (!(sparesOwnClocks && places?.counts.traits.clock)) void places?.clear();
    }
    copy.drainEvents();
  }
}

export function clearFallbacks(): void {
  for (const copy of copies()) {
    loadParts(copy);
    copy.engine.clearFallbacks();
    copy.drainEvents();
  }
}
