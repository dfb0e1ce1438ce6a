// Replays traffic through a limiter and counts its decisions. The package decides; no algorithm is implemented here.
import type { Limiter } from "ratelimit-rs/wasm";
import { makePauses } from "./pause.js";
import type { Traffic } from "./traffic.js";

/** Bars of a chart, and points of the line below them. */
export const BARS = 60;
export const POINTS = 240;

export interface Result {
  readonly requests: number;
  readonly allowed: number;
  readonly denied: number;
  readonly clients: number;
  readonly deniedClients: number;
  /** The client with the most denied requests, and their number. */
  readonly mostDenied: { readonly name: string; readonly denied: number } | undefined;
  readonly allowedBars: Uint32Array;
  readonly deniedBars: Uint32Array;
  /** The requests that a new client can make at once. */
  readonly full: number;
  /** For each point: the requests that the shown client could still make at once. */
  readonly remaining: Float64Array;
  /** For each point: how long the shown client has to wait for its next request; NaN if it waits forever. */
  readonly waitMs: Float64Array;
}

/** Requests between two checks of whether to yield. */
const STEP = 512;

/** Replays traffic. `shown` is the client whose remaining requests are recorded. Ends early when `signal` says so. */
export async function simulate(
  limiter: Limiter, traffic: Traffic, shown: number, signal: AbortSignal,
): Promise<Result | undefined> {
  const { timesMs, clients, names, startMs, endMs } = traffic;
  const spanMs = endMs - startMs;
  const allowedBars = new Uint32Array(BARS);
  const deniedBars = new Uint32Array(BARS);
  const remaining = new Float64Array(POINTS);
  const waitMs = new Float64Array(POINTS);
  const denials = new Uint32Array(names.length);
  const name = names[shown] as string;
  const full = limiter.remainingAt(name, startMs);
  const pause = makePauses();
  let denied = 0;
  let point = 0;
  let pointMs = startMs + spanMs / POINTS;

  /** Records the points before `nowMs`. */
  function record(nowMs: number): void {
    for (; point < POINTS && pointMs <= nowMs; pointMs = startMs + ((point + 1) * spanMs) / POINTS) {
      const atMs = Math.ceil(pointMs) - 1;
      remaining[point] = limiter.remainingAt(name, atMs);
      waitMs[point] = limiter.peekAt(name, atMs).retryAfterMs ?? NaN;
      point++;
    }
  }

  for (let index = 0; index < timesMs.length; index++) {
    if (index % STEP === 0) {
      await pause();
      if (signal.aborted) return undefined;
    }
    const atMs = timesMs[index] as number;
    const client = clients[index] as number;
    if (atMs >= pointMs) record(atMs);
    const bar = Math.floor(((atMs - startMs) / spanMs) * BARS);
    if (limiter.checkAt(names[client] as string, atMs).allowed) allowedBars[bar]!++;
    else {
      deniedBars[bar]!++;
      denials[client]!++;
      denied++;
    }
  }
  record(endMs);
  const most = denials.reduce((most, count, client) => (count > (denials[most] as number) ? client : most), 0);
  return {
    requests: timesMs.length, allowed: timesMs.length - denied, denied,
    clients: names.length, deniedClients: denials.reduce((sum, count) => sum + Math.min(count, 1), 0),
    mostDenied: denied === 0 ? undefined : { name: names[most] as string, denied: denials[most] as number },
    allowedBars, deniedBars, full, remaining, waitMs,
  };
}
