// Pending calls in Cloudflare and Vercel workers, where a timer belongs to a request and is silently cancelled with it.
//
// Each call therefore has its own timer, and is polled only within its own request. If a call misses its heartbeat, the
// other calls remove it from its queue. If it was merely late, it rejoins.
import { PendingCall, type Start, calls, hooks } from "./calls.js";
import { timerMs } from "./timer-clock.js";

/** How often a call signals that its request is still alive. */
const HEARTBEAT_MS = 100;
/** The heartbeat timeout of a call that waits for permits. */
const WAITER_TIMEOUT_MS = 400;
/** The heartbeat timeout of other calls. It is long, because they block nobody and must not be sent twice. */
const CALL_TIMEOUT_MS = 600_000;
/** How often a waiting call polls where other requests cannot wake it. */
const POLL_MS = 10;

declare const Cloudflare: { readonly compatibilityFlags?: Record<string, boolean> } | undefined;

/** Whether a promise resumes in the request that resolves it, as with a `compatibility_date` before 2024-10-14. */
const resumesElsewhere =
  typeof Cloudflare !== "undefined" && Cloudflare.compatibilityFlags?.handle_cross_request_promise_resolution === false;

let searchAtMs = 0;

class RequestCall extends PendingCall {
  readonly #beganMs = timerMs();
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
    if (this.target.manualClock === undefined) this.#resume?.();
    else void Promise.resolve().then(() => this.advance());
  }

  protected override fail(error: unknown): void {
    this.#isDropped = false;
    super.fail(error);
    this.#resume?.();
  }

  protected override sleep(waitMs: number): void {
    if (this.target.manualClock === undefined) void this.#heartbeat(timerMs() + waitMs);
    else super.sleep(waitMs);
  }

  async #heartbeat(untilMs: number): Promise<void> {
    // Only a call that waits for permits, or in a store's queue, is woken by other requests.
    const mustPoll = resumesElsewhere && (this.#waits || this.target.hasQueue);
    do {
      const nowMs = (this.#seenMs = timerMs());
      let timer;
      await new Promise<void>((resolve) => {
        // Other requests resolve a separate promise. If they resolved this one, the timer could no longer resume it,
        // and the runtime may cancel a request that has nothing else to wait for.
        if (!mustPoll) void new Promise<void>((resume) => (this.#resume = resume)).then(resolve);
        timer = setTimeout(resolve, Math.min(mustPoll ? POLL_MS : HEARTBEAT_MS, Math.ceil(untilMs - nowMs)));
        RequestCall.#dropExpired(nowMs);
      });
      clearTimeout(timer);
    } while (this.number !== 0 && !this.isDue && timerMs() < untilMs);
    if (this.#isDropped) return this.#restart();
    if (!this.isDue && this.number !== 0) this.wake();
    if (this.isDue) this.advance();
  }

  #restart(): void {
    this.#isDropped = this.isDue = false;
    try {
      this.#start(timerMs() - this.#beganMs);
      super.begin(this.#start, this.#waits);
    } catch (error) {
      this.fail(error);
    }
  }

  static #dropExpired(nowMs: number): void {
    if (nowMs < searchAtMs) return;
    searchAtMs = nowMs + HEARTBEAT_MS;
    for (const call of calls.filter(Boolean) as RequestCall[]) {
      const isExpired = nowMs > call.#seenMs + (call.#waits ? WAITER_TIMEOUT_MS : CALL_TIMEOUT_MS);
      if (!isExpired || call.target.manualClock !== undefined) continue;
      call.#isDropped = true;
      call.cancel();
    }
  }
}

/** Makes all later calls use per-request timers. */
export function useRequestCalls(): void {
  hooks.Pending = RequestCall;
}
