// Calls in a worker of Cloudflare or Vercel. There a timer belongs to a request, and ends with it without a sign.
//
// So each call has its own timer, and is polled only in its own request. A call whose timer stays silent is taken out of its
// queue by the others. If it was only late, it joins again.
import { Call, type Start, calls, hooks } from "./calls.js";

/** How often a call shows that its request lives. */
const BEAT_MS = 100;
/** After such a silence a call that waits for permits has gone. */
const WAITER_GONE_MS = 400;
/** The same for other calls. They hold nobody up, and must not be sent twice. */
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
    // The runtime continues a promise in the request that has made it.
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
        // Others get a promise of their own. Once they have resolved it, the timer could no longer continue it, and the
        // runtime can end a request that has nothing else to wait for.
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

/** Lets all later calls work so. */
export function useRequestCalls(): void {
  hooks.Call = RequestCall;
}
