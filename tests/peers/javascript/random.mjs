import { createHash } from "node:crypto";

/** Choices that depend only on the seed. */
export class Random {
  #seed;
  #draws = 0;

  constructor(seed) {
    this.#seed = seed;
  }

  #fraction() {
    this.#draws += 1;
    return createHash("sha256").update(`${this.#seed} ${this.#draws}`).digest().readUInt32BE() / 2 ** 32;
  }

  pick(...values) {
    return values[Math.floor(this.#fraction() * values.length)];
  }

  /** With this probability returns one of the values, or `true` if there are none. Otherwise returns `undefined`. */
  maybe(probability, ...values) {
    if (this.#fraction() >= probability) return undefined;
    return values.length === 0 ? true : this.pick(...values);
  }
}
