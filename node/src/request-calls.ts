// Pending calls in Cloudflare and Vercel workers, where a timer belongs to a request and is silently cancelled with it.
//
// Each call therefore has its own timer, and is polled only within its own request. If a call misses its heartbeat, the
// other calls remove it from its queue. If it was merely late, it rejoins.
import { Call, type Start, calls, hooks } from "./calls.js";

/** How often a call signals that its request is still alive. */
const BEAT_MS = 100;
/** The heartbeat timeout of a call that waits for permits. */
const WAITER_GONE_MS = 400;
/** The heartbeat timeout of other calls. It is long, because they block nobody and must not be sent twice. */
const GONE_MS = 600_000;

let searchAtMs = 0;

class RequestCall extends Call {
  readonly #beganMs = performance.now();
  #seenMs = this.#beganMs;
  #resume: (() => void) | undefined;
  #isDropped = false;
  #start!: Start;
  #waits = false;

  override begin(start: Start, waits: boolean): void {
    [this.#start, this.#waits] = [start, waits];
    super.begin(start, waits);
  }

  override schedule(): void {
    this.isDue = true;
    // The runtime resumes a promise in the request that created it.
    if (this.subject.manualClock === undefined) this.#resume?.();
    else void Promise.resolve().then(() => this.advance());
  }

  protected override fail(error: unknown): void {
    this.#isDropped = false;
    super.fail(error);
    this.#resume?.();
  }

  protected override sleep(waitMs: number): void {
    if (this.subject.manualClock === undefined) void this.#beat(performance.now() + waitMs);
    else super.sleep(waitMs);
  }

  async #beat(untilMs: number): Promise<void> {
    do {
      const nowMs = (this.#seenMs = performance.now());
      let timer;
      await new Promise<void>((resolve) => {
        // Other requests resolve a separate promise. If they resolved this one, the timer could no longer resume it,
        // and the runtime may cancel a request that has nothing else to wait for.
        void new Promise<void>((resume) => (this.#resume = resume)).then(resolve);
        timer = setTimeout(resolve, Math.min(BEAT_MS, Math.ceil(untilMs - nowMs)));
        RequestCall.#dropSilent(nowMs);
      });
      clearTimeout(timer);
    } while (this.number !== 0 && !this.isDue && performance.now() < untilMs);
    if (this.#isDropped) return this.#beginAgain();
    if (!this.isDue && this.number !== 0) this.wake();
    if (this.isDue) this.advance();
  }

  #beginAgain(): void {
    this.#isDropped = this.isDue = false;
    try {
      this.#start(performance.now() - this.#beganMs);
      super.begin(this.#start, this.#waits);
    } catch (error) {
      this.fail(error);
    }
  }

  static #dropSilent(nowMs: number): void {
    if (nowMs < searchAtMs) return;
    searchAtMs = nowMs + BEAT_MS;
    for (const call of calls.filter(Boolean) as RequestCall[]) {
      const isGone = nowMs > call.#seenMs + (call.#waits ? WAITER_GONE_MS : GONE_MS);
      if (!isGone || call.subject.manualClock !== undefined) continue;
      call.#isDropped = true;
      call.cancel();
    }
  }
}

/** Makes all later calls use per-request timers. */
export function useRequestCalls(): void {
  hooks.Call = RequestCall;
}
