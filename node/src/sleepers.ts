/** A call that waits until a time, or until it is woken. */
export interface Sleeper {
  atMs: number;
  /** Its place in the heap; -1 while it does not sleep, and `UNTIMED` while it has no time. */
  index: number;
  wake(): void;
}

const UNTIMED = -2;

/** Sleepers, the earliest first: a binary heap. Those that leave early are removed at once. */
export class Sleepers {
  readonly #heap: Sleeper[] = [];
  /** Those without a time are only counted. In a queue without timeouts these are all but the first. */
  #untimed = 0;

  /** The earliest time; `undefined` if nobody sleeps. */
  get firstMs(): number | undefined {
    return this.#heap[0]?.atMs ?? (this.#untimed > 0 ? Infinity : undefined);
  }

  /** Adds one, or moves it to its new time. */
  add(sleeper: Sleeper): void {
    this.delete(sleeper);
    if (sleeper.atMs === Infinity) {
      sleeper.index = UNTIMED;
      this.#untimed++;
      return;
    }
    this.#place(sleeper, this.#heap.length);
    this.#rise(sleeper);
  }

  delete(sleeper: Sleeper): void {
    const { index } = sleeper;
    sleeper.index = -1;
    if (index === UNTIMED) this.#untimed--;
    if (index < 0) return;
    const last = this.#heap.pop() as Sleeper;
    if (last === sleeper) return;
    this.#place(last, index);
    this.#rise(last);
    this.#sink(last);
  }

  /** Wakes all whose time has come, the earliest first. */
  wakeUntil(nowMs: number): void {
    for (let first = this.#heap[0]; first !== undefined && first.atMs <= nowMs; first = this.#heap[0]) {
      this.delete(first);
      first.wake();
    }
  }

  #place(sleeper: Sleeper, index: number): void {
    this.#heap[index] = sleeper;
    sleeper.index = index;
  }

  #rise(sleeper: Sleeper): void {
    while (sleeper.index > 0) {
      const parent = this.#heap[(sleeper.index - 1) >> 1] as Sleeper;
      if (parent.atMs <= sleeper.atMs) return;
      this.#swap(parent, sleeper);
    }
  }

  #sink(sleeper: Sleeper): void {
    for (;;) {
      const [left, right] = [this.#heap[2 * sleeper.index + 1], this.#heap[2 * sleeper.index + 2]];
      const child = right !== undefined && right.atMs < (left as Sleeper).atMs ? right : left;
      if (child === undefined || child.atMs >= sleeper.atMs) return;
      this.#swap(sleeper, child);
    }
  }

  #swap(upper: Sleeper, lower: Sleeper): void {
    const { index } = upper;
    this.#place(upper, lower.index);
    this.#place(lower, index);
  }
}
