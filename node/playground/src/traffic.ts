// Requests to replay, from a log or generated from these settings. Both limits get the same ones.
import { makePauses } from "./pause.js";

/** Requests in the order of time. `clients[i]` is the index in `names` of the client that sent request `i`. */
export interface Traffic {
  readonly timesMs: Float64Array;
  readonly clients: Uint32Array;
  readonly names: readonly string[];
  readonly startMs: number;
  /** The first millisecond after the time that is shown. */
  readonly endMs: number;
  /** Whether times are dates. Synthetic traffic starts at 0. */
  readonly isDated: boolean;
}

export interface Settings {
  /** Requests a second of all clients together. */
  readonly rate: number;
  /** Requests that a client sends directly after each other. */
  readonly burst: number;
  readonly clients: number;
  readonly seconds: number;
}

/** The time between two requests of a burst. */
const GAP_MS = 20;
/** Bursts between two checks of whether to yield. */
const STEP = 512;

/**
 * Generates traffic. It is deterministic, so that a link shows the same result. Bursts are evenly spaced with random
 * jitter, because otherwise they could all align with the start of a window. Returns undefined if `signal` is aborted.
 */
export async function makeTraffic(
  { rate, burst, clients, seconds }: Settings, signal: AbortSignal,
): Promise<Traffic | undefined> {
  const endMs = seconds * 1000;
  const count = Math.max(1, Math.round(rate * seconds));
  const spaceMs = (burst * 1000) / rate;
  const slackMs = burst === 1 ? 0 : Math.max(0, spaceMs - burst * GAP_MS);
  const random = makeRandom(1);
  const timesMs = new Float64Array(count);
  const senders = new Uint32Array(count);
  const pause = makePauses();
  for (let at = 0, bursts = 0; at < count; at += burst, bursts++) {
    if (bursts % STEP === 0) await pause();
    if (signal.aborted) return undefined;
    const beginMs = bursts * spaceMs + random() * slackMs;
    const sender = Math.floor(random() * clients);
    for (let index = at; index < Math.min(at + burst, count); index++) {
      timesMs[index] = Math.min(endMs - 1, Math.floor(beginMs + (index - at) * GAP_MS));
      senders[index] = sender;
    }
  }
  const names = Array.from({ length: clients }, (_, index) => `client ${index + 1}`);
  return { timesMs, clients: senders, names, startMs: 0, endMs, isDated: false };
}

/** Returns a generator of numbers from 0 to 1 (mulberry32), because Math.random has no seed. */
function makeRandom(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** Returns the clients with the most requests, by index, the busiest first. */
export function busiest({ clients, names }: Traffic, count: number): { client: number; requests: number }[] {
  const requests = new Uint32Array(names.length);
  for (const client of clients) requests[client]!++;
  const sorted = Array.from(requests, (requests, client) => ({ client, requests }));
  return sorted.sort((a, b) => b.requests - a.requests).slice(0, count);
}
