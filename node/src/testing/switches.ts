// Diverts the calls of all limiters to stand-ins. It replaces two getters, so other programs have no code for it.
import part from "../../dist/testing.wasm";
import { attached, Counts, calls, drainEvents, engine, load, withStores } from "../internal.js";
import type { Clock } from "../time/clock.js";

/** One call of a helper that is in effect. Without a clock it disables. */
interface Switch {
  readonly clock?: Clock;
}

// The state is on the class, because a program can load this file both as ESM and as CommonJS.
const shared = Counts as { testing?: { switches: Set<Switch>; standIns: Map<Counts, number> } };
shared.testing ??= { switches: new Set(), standIns: new Map() };
const { switches, standIns } = shared.testing;

// WebAssembly anchors the system clock at its first reading, which must not come from fake timers.
engine.now();

function withTesting(): typeof engine {
  withStores();
  return load(part);
}

function standIn(counts: Counts, isDisabled: boolean): number {
  // A pending call has its own reference, so stand-ins last only for this tick.
  if (standIns.size === 0) void Promise.resolve().then(freeStandIns);
  const number = standIns.get(counts) ?? engine.standIn(counts.number, isDisabled);
  standIns.set(counts, number);
  return number;
}

function freeStandIns(): void {
  for (const number of standIns.values()) engine.freeLimiter(number);
  standIns.clear();
}

function apply(changed: Switch): void {
  const clocks = [...switches].flatMap(({ clock }) => clock ?? []);
  const [clock, isDisabled] = [clocks.at(-1), clocks.length < switches.size];
  const follows = ({ traits }: Counts) =>
    clock !== undefined && traits.clock === undefined && (traits.store ?? "memory") === "memory";
  attached.isAllDisabled = isDisabled;
  freeStandIns();
  // A call must leave the sleepers of its clock before that is replaced.
  for (const call of calls) {
    call?.stopSleeping();
    call?.schedule();
  }
  Object.defineProperties(Counts.prototype, {
    clock: {
      get(this: Counts) {
        return follows(this) ? clock : this.traits.clock;
      },
    },
    active: {
      get(this: Counts) {
        return this.number !== 0 && (isDisabled || follows(this)) ? standIn(this, isDisabled) : this.number;
      },
    },
  });
  if (changed.clock !== undefined) clearMemory(true);
}

/** Turns a switch on, and returns a function that turns it off. */
export function turnOn(own: Switch): () => void {
  withTesting();
  switches.add(own);
  apply(own);
  return () => {
    if (switches.delete(own)) apply(own);
  };
}

export function clearMemory(sparesOwnClocks: boolean): void {
  withTesting().clearMemory(sparesOwnClocks);
  for (const reference of attached.places ?? []) {
    const places = reference.deref();
    if (!(sparesOwnClocks && places?.counts.traits.clock)) void places?.clear();
  }
  drainEvents();
}
