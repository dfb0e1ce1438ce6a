// Numbers, times and limits as words.
import type { Policy } from "ratelimit-rs/wasm";
import type { Traffic } from "./traffic.js";

const UNITS = [["day", 86_400_000], ["hour", 3_600_000], ["minute", 60_000], ["second", 1000], ["ms", 1]] as const;
/** Units as lengths, because "any minute" could be one of the clock. */
const SPANS: Record<string, string> = {
  day: "24 hours", hour: "60 minutes", minute: "60 seconds", second: "1 second",
};

export const count = (number: number): string => number.toLocaleString("en");

export function plural(number: number, noun: string): string {
  return `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
}

/** Writes a length of time exactly: `minute`, `30 seconds`. */
function period(ms: number): string {
  const [unit, length] = UNITS.find(([, length]) => ms % length === 0) ?? UNITS[4];
  if (unit === "ms") return `${count(ms)} ms`;
  return ms === length ? unit : plural(ms / length, unit);
}

/** Writes a wait, rounded up to a whole unit: `4 seconds`, `2 hours`. */
export function wait(ms: number): string {
  const [unit, length] = UNITS.find(([, length]) => ms >= 2 * length && length >= 1000) ?? UNITS[3];
  return plural(Math.ceil(ms / length), unit);
}

/** Explains a policy to somebody who sees a limit for the first time. */
export function explain(policy: Policy): string {
  if ((policy.algorithm === "token_bucket" ? policy.capacity : policy.limit) === 0) return "No request is allowed.";
  switch (policy.algorithm) {
    case "fixed_window": {
      const window = policy.period === undefined ? period(policy.windowMs) : `calendar ${policy.period}`;
      return `At most ${plural(policy.limit, "request")} in each ${window}. Then the count starts again.`;
    }
    case "sliding_window": {
      const window = period(policy.windowMs);
      const span = SPANS[window] ?? window;
      const late = policy.step === undefined ? "" : ` A request can count for up to one ${policy.step} longer.`;
      return `At most ${plural(policy.limit, "request")} within any ${span}, wherever you start to count.${late}`;
    }
    case "token_bucket": {
      const refill = `${count(policy.refill)} more each ${period(policy.refillPeriodMs)}`;
      return `${plural(policy.capacity, "request")} at once, then ${refill}. Unused ones are saved, up to ${
        count(policy.capacity)}.`;
    }
  }
}

/** Writes a Unix time as a date and time in UTC. */
export const date = (ms: number): string => new Date(ms).toISOString().slice(0, 19).replace("T", " ");

/** Writes a time of the traffic briefly: since its start, or for a log in UTC, with a date only if it has several. */
export function moment(ms: number, { startMs, endMs, isDated }: Traffic): string {
  if (isDated) {
    const [first, last] = [date(startMs).slice(0, 10), date(endMs - 1).slice(0, 10)];
    return first === last ? date(ms).slice(11) : date(ms).slice(0, 16);
  }
  const seconds = Math.floor(ms / 1000);
  const two = (number: number) => String(number).padStart(2, "0");
  const [hours, minutes] = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60];
  return hours > 0 ? `${hours}:${two(minutes)}:${two(seconds % 60)}` : `${minutes}:${two(seconds % 60)}`;
}
