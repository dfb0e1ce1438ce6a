/** A call that sleeps until a given time, or until it is woken. */
export interface Sleeper {
  atMs: number;
  /** Its heap index: -1 while it is not sleeping, and `UNTIMED` while it has no wake-up time. */
  index: number;
  wake(): void;
}

const UNTIMED = -2;

/** A binary min-heap of sleepers by wake-up time. Those that leave early are removed immediately. */
export class Sleepers {
  readonly #heap: Sleeper[] = [];
  /**
   * Sleepers with no wake-up time skip the heap and are only counted. In a queue without timeouts, that is all but the
   * head.
   */
  #untimed = 0;

  /** The earliest wake-up time, or `undefined` if there are no sleepers. */
  get firstMs(): number | undefined {
    return this.#heap[0]?.atMs ?? (this.#untimed > 0 ? Infinity : undefined);
  }

  /** Adds a sleeper, or moves it to its new time. */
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

  /** Wakes all sleepers that are due, earliest first. */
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
