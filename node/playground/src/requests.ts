// The requests of a log, in arrays that grow.
import { clientKey } from "./package.js";
import { makePauses } from "./pause.js";
import type { Traffic } from "./traffic.js";

/** Requests that the page keeps, 12 bytes each. */
export const MOST_REQUESTS = 10_000_000;
/** The base in which times are sorted. A log of up to 49 days has two digits. */
const BASE = 1 << 16;

export class Requests {
  length = 0;
  #timesMs = new Float64Array(1024);
  #clients = new Uint32Array(1024);
  readonly #names: string[] = [];
  /** Clients by key, and by each address that was read: the addresses of one network are one client. */
  readonly #known = new Map<string, number>();

  get isFull(): boolean {
    return this.length === MOST_REQUESTS;
  }

  add(atMs: number, address: string): void {
    if (this.length === this.#timesMs.length) this.#grow();
    this.#timesMs[this.length] = atMs;
    this.#clients[this.length] = this.#known.get(address) ?? this.#learn(address);
    this.length++;
  }

  #learn(address: string): number {
    const key = clientKey(address);
    let client = this.#known.get(key);
    if (client === undefined) {
      client = this.#names.push(key) - 1;
      this.#known.set(key, client);
    }
    this.#known.set(address, client);
    return client;
  }

  #grow(): void {
    const length = Math.min(2 * this.length, MOST_REQUESTS);
    const [timesMs, clients] = [new Float64Array(length), new Uint32Array(length)];
    timesMs.set(this.#timesMs);
    clients.set(this.#clients);
    [this.#timesMs, this.#clients] = [timesMs, clients];
  }

  /** Returns what was added, in the order of time; undefined if there is nothing. */
  async traffic(): Promise<Traffic | undefined> {
    if (this.length === 0) return undefined;
    const timesMs = this.#timesMs.subarray(0, this.length);
    const clients = this.#clients.subarray(0, this.length);
    const startMs = timesMs.reduce((least, ms) => Math.min(least, ms));
    const lastMs = timesMs.reduce((most, ms) => Math.max(most, ms));
    // Most logs have whole seconds, so one moment is shown as a second.
    const endMs = Math.max(lastMs + 1, startMs + 1000);
    return sorted({ timesMs, clients, names: this.#names, startMs, endMs, isDated: true });
  }
}

/**
 * Sorts by time, because servers write a line when its request ends. Requests with equal times keep their order. It is a
 * radix sort with pauses: `sort` would stop the page for seconds.
 */
async function sorted(traffic: Traffic): Promise<Traffic> {
  const { startMs, endMs, timesMs: { length } } = traffic;
  const pause = makePauses();
  let from = traffic;
  let to: Traffic = { ...traffic, timesMs: new Float64Array(length), clients: new Uint32Array(length) };
  for (let unitMs = 1; unitMs < endMs - startMs; unitMs *= BASE) {
    const digit = (index: number) => ((from.timesMs[index]! - startMs) / unitMs) & (BASE - 1);
    const places = new Uint32Array(BASE + 1);
    for (let index = 0; index < length; index++) places[digit(index) + 1]!++;
    for (let value = 1; value < BASE; value++) places[value]! += places[value - 1]!;
    for (let index = 0; index < length; index++) {
      if (index % BASE === 0) await pause();
      const place = places[digit(index)]!++;
      to.timesMs[place] = from.timesMs[index]!;
      to.clients[place] = from.clients[index]!;
    }
    [from, to] = [to, from];
  }
  return from;
}
