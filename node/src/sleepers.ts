/** A call that waits until a time, or until it is woken. */
export interface Sleeper {
  atMs: number;
  /** Its place in the heap; -1 while it is not there. */
  index: number;
  wake(): void;
}

/** Sleepers, the earliest first: a binary heap. Those that leave early are removed at once. */
export class Sleepers {
  readonly #heap: Sleeper[] = [];

  /** The earliest time; `undefined` if nobody sleeps. */
  get firstMs(): number | undefined {
    return this.#heap[0]?.atMs;
  }

  /** Adds one, or moves it to its new time. */
  add(sleeper: Sleeper): void {
    this.delete(sleeper);
    this.#place(sleeper, this.#heap.length);
    this.#rise(sleeper);
  }

  delete(sleeper: Sleeper): void {
    const { index } = sleeper;
    if (index < 0) return;
    sleeper.index = -1;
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
