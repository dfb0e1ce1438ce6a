// One timer shared by all sleeping calls. It keeps the process alive while there are any.
import { type Sleeper, Sleepers } from "./sleepers.js";
import { timerMs } from "./timer-clock.js";

/** The longest delay that `setTimeout` supports. A longer one would fire immediately. */
const MAX_TIMER_MS = 2 ** 31 - 1;

interface Timer {
  readonly id: ReturnType<typeof setTimeout> & { unref?(): unknown };
  readonly atMs: number;
  readonly setBy: unknown;
}

const sleepers = new Sleepers();
let timer: Timer | undefined;
/** Whether the timer was set in this tick. An older one may never fire, because a test runner may have removed it. */
let isFresh = false;

/** Wakes a sleeper after `waitMs`. */
export function setAlarm(sleeper: Sleeper, waitMs: number): void {
  sleeper.atMs = waitMs === Infinity ? waitMs : timerMs() + waitMs;
  sleepers.add(sleeper);
  if (!isFresh || timer?.setBy !== setTimeout || sleeper.atMs < timer.atMs) setTimer();
}

export function clearAlarm(sleeper: Sleeper): void {
  sleepers.delete(sleeper);
  if (sleepers.firstMs === undefined) setTimer();
}

function setTimer(): void {
  // A fake timer must not reach the real `clearTimeout`, nor the other way round.
  if (timer?.setBy === setTimeout) clearTimeout(timer.id);
  else timer?.id.unref?.();
  timer = undefined;
  const { firstMs } = sleepers;
  if (firstMs === undefined) return;
  const nowMs = timerMs();
  const waitMs = Math.min(Math.max(0, firstMs - nowMs), MAX_TIMER_MS);
  const own: Timer = { id: setTimeout(() => fire(own), Math.ceil(waitMs)), atMs: nowMs + waitMs, setBy: setTimeout };
  timer = own;
  if (!isFresh) void Promise.resolve().then(() => (isFresh = false));
  isFresh = true;
}

function fire(own: Timer): void {
  if (timer === own) timer = undefined;
  // A test runner may have faked the timers but not the clock, which then lags behind.
  sleepers.wakeUntil(Math.max(own.atMs, timerMs()));
  // Let the woken calls run first: usually one of them sets the timer.
  void Promise.resolve().then(() => timer ?? setTimer());
}
