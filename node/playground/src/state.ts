// The page's state, kept in the URL fragment so that a link shares it.
import type { Settings } from "./traffic.js";

/** The values that each slider and the choice of a length can have. */
export const STEPS = {
  rate: [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50],
  burst: [1, 2, 5, 10, 20, 50],
  clients: [1, 2, 3, 5, 10, 20, 50, 100],
  seconds: [60, 600, 3600, 86_400],
} as const;

export interface State extends Settings {
  /** The two policy strings, as typed. */
  readonly limits: readonly [string, string];
}

export const START: State = {
  limits: ["sliding 10 per 10 seconds", "bucket 10 + 1 per second"], rate: 2, burst: 1, clients: 1, seconds: 60,
};

/** Reads a state. A value that is missing, or that no slider has, is the one at the start. */
export function readState(hash: string): State {
  const values = new URLSearchParams(hash.replace(/^#/, ""));
  const step = (name: keyof typeof STEPS): number => {
    const value = Number(values.get(name) ?? NaN);
    return (STEPS[name] as readonly number[]).includes(value) ? value : START[name];
  };
  return {
    limits: [values.get("a") ?? START.limits[0], values.get("b") ?? START.limits[1]],
    rate: step("rate"), burst: step("burst"), clients: step("clients"), seconds: step("seconds"),
  };
}

export function writeState({ limits: [a, b], rate, burst, clients, seconds }: State): string {
  const numbers = Object.entries({ rate, burst, clients, seconds }).map(([name, value]) => [name, String(value)]);
  return `#${new URLSearchParams([["a", a], ["b", b], ...numbers])}`;
}
