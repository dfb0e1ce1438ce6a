/**
 * Limiters, decisions and policies of the package `ratelimit-rs`, with each member and option. `tsc` reads the programs in
 * this directory, and they run: a change that breaks users breaks them too.
 */
import Default, {
  Cluster, DEFAULT_MAX_IDENTITIES, Limiter, ManualClock, fixedWindow, onWarning, shared, slidingWindow, tokenBucket,
} from "ratelimit-rs";
import type {
  Clock, ClusterOptions, ConsumeOptions, Decision, Details, FixedWindow, Handle, Increment, Key, Kind, Options, Policy,
  SharedLimiter, SharedOptions, SlidingWindow, Stats, TokenBucket, Warning, Window,
} from "ratelimit-rs";
import { Limiter as WasmLimiter } from "ratelimit-rs/wasm";

/** Compiles if both types are the same. */
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends (<T>() => T extends B ? 1 : 2) ? true : false;
const same = <A, B>(_: Same<A, B>): void => undefined;

function holds(condition: boolean, what: string): void {
  if (!condition) throw new Error(`does not hold: ${what}`);
}

function policies(): void {
  const window: Window = { perSeconds: 60 };
  const fixed: FixedWindow = fixedWindow({ limit: 5, ...window });
  const sliding: SlidingWindow = slidingWindow({ limit: 5, windowMs: 60_000 });
  const bucket: TokenBucket = tokenBucket({ capacity: 5, refillPerSecond: 1 });
  tokenBucket({ capacity: 5, refill: 1, refillPeriodMs: 1_000 });
  same<FixedWindow["algorithm"], "fixed_window">(true);
  same<SlidingWindow["algorithm"], "sliding_window">(true);
  same<TokenBucket["algorithm"], "token_bucket">(true);
  same<Policy, FixedWindow | TokenBucket | SlidingWindow>(true);
  holds(fixed.limit === 5 && fixed.windowMs === 60_000 && sliding.limit === 5 && sliding.windowMs === 60_000, "windows");
  holds(bucket.capacity === 5 && bucket.refill === 1 && bucket.refillPeriodMs === 1_000, "bucket");

  const manual = new ManualClock(5);
  manual.set(6);
  manual.advance(1);
  holds(manual.nowMs === 7 && new ManualClock().nowMs === 0, "clock");
  const clock: Clock = manual;
  const options: Options = { maxIdentities: 10, clock };
  const limiter = new Limiter([fixed, sliding, bucket], options);
  const read: readonly Policy[] = limiter.policies;
  holds(read.length === 3 && limiter.maxIdentities === 10, "settings");
  holds(new Default(fixed, { clock: () => 5 }).maxIdentities === DEFAULT_MAX_IDENTITIES, "default");
  holds(new Limiter("5/minute").toString() === "fixed 5/minute", "text");
  holds(new WasmLimiter("5/minute").allow("ada"), "wasm");
}

function decisions(): void {
  const limiter = new Limiter("5/minute", { clock: new ManualClock(60_000) });
  const keys: Key[] = ["ada", new Uint8Array(1), ["ada", new Uint8Array(1)]];
  const many: Decision[] = limiter.checkMany(keys, 1);
  holds(many.length === limiter.checkMany(keys).length, "many");
  limiter.clear();
  const decision: Decision = limiter.check("ada", 1);
  same<Decision["kind"], Kind>(true);
  same<Kind, "allowed" | "denied" | "saturated" | "exceeds_limit">(true);
  same<Decision["retryAfterMs"], number | null>(true);
  const { kind, allowed, limit, remaining, retryAfterMs, resetAfterMs, policy, cost, atMs } = decision;
  const found = [kind, allowed, limit, remaining, retryAfterMs, resetAfterMs, policy, cost, atMs];
  holds(JSON.stringify(found) === '["allowed",true,5,4,0,60000,0,1,60000]', `decision ${JSON.stringify(found)}`);
  limiter.checkAt("ada", 60_000, 1);
  const yes: boolean = limiter.allow("ada", 1);
  limiter.peek("ada", 1);
  limiter.peekAt("ada", 60_000, 1);
  const left: number = limiter.remaining("ada");
  holds(yes && left === 2 && limiter.remainingAt("ada", 60_000) === 2, "remaining");
  holds(limiter.refund("ada", decision) === 1 && limiter.refundAt("ada", decision, 60_000) === 1, "refund");
  const handle: Handle = limiter.share();
  same<Handle["ratelimit"], number>(true);
  holds(Limiter.open(handle, { clock: () => 60_000 }).remaining("ada") === 4, "share");
  holds(limiter.reset("ada") && limiter.sweep() === 0 && limiter.sweepAt(60_000) === 0 && limiter.size === 0, "reset");
  const { allowed: passed, denied, saturated, exceedsLimit }: Stats = limiter.stats();
  holds(passed > 0 && denied + saturated + exceedsLimit >= 0, "stats");
  limiter[Symbol.dispose]();
}

async function waits(): Promise<void> {
  const options: ConsumeOptions = { timeoutMs: Infinity, cost: 1, signal: new AbortController().signal };
  const limiter = new Limiter("1/minute", { maxWaiters: 5 });
  const { allowed, timedOut }: Decision = await limiter.consume("ada", options);
  same<Decision["timedOut"], true | undefined>(true);
  holds(allowed && timedOut === undefined, "consume");
  limiter.close();
}

async function shares(): Promise<void> {
  const store: Increment = async (key: string, window: number, expiresAtMs: number) => key.length + window + expiresAtMs;
  const settings: SharedOptions = {
    name: "login", store, deadlineMs: 60_000, onStoreError: "allow", refusalMemoryMs: 1000, maxIdentities: 5,
  };
  const joining: ClusterOptions = { listen: "127.0.0.1:0", secret: "0".repeat(64), name: "test", maxIdentities: 5 };
  const limiter: SharedLimiter = shared("5/minute", settings);
  const { kind, degraded }: Decision = await limiter.check("ada", 1);
  same<Decision["degraded"], true | undefined>(true);
  holds(kind === "denied" && degraded === undefined && limiter.stats().denied === 1, "shared");
  const addressed: SharedOptions = { name: "login", store: "redis://127.0.0.1:1", maxWaiters: 5 };
  const remote = shared("5/minute", addressed);
  same<ReturnType<typeof remote.remaining>, Promise<number>>(true);
  same<ReturnType<typeof remote.reset>, Promise<boolean>>(true);
  same<ReturnType<typeof remote.refund>, Promise<number>>(true);
  same<ReturnType<typeof remote.clear>, Promise<void>>(true);
  same<ReturnType<typeof remote.peek>, Promise<Decision>>(true);
  same<ReturnType<typeof remote.consume>, Promise<Decision>>(true);
  remote.close();
  const cluster: Cluster = Cluster.join([], joining);
  const clustered: SharedOptions = { name: "login", store: cluster };
  const left: boolean = await cluster.leave(100);
  holds(clustered.store === cluster && typeof left === "boolean", "cluster");
  holds((await limiter.checkAt("ada", 60_000, 1)).limit === 5 && limiter.name === "login", "checkAt");
  holds(limiter.policies.length === 1 && limiter.toString() === "fixed 5/minute", "settings");
}

function saves(): void {
  const limiter = new Limiter("sliding 1/day");
  const { atMs } = limiter.check("ada");
  const saved: Uint8Array = limiter.save();
  holds(limiter.restore(saved).keys === 1 && limiter.restoreAt(saved, atMs).keys === 1, "restore");
  ({ path: "limits", name: "login", deadlineMs: 50, onStoreError: "local" }) satisfies Options;
}

function errors(): void {
  try {
    new Limiter("5/0s");
  } catch (error) {
    const { code, number, field, offset } = error as Details;
    const found = JSON.stringify([error instanceof RangeError, code, number, field, offset]);
    holds(found === '[true,"out_of_range",1,"window_ms",2]', `details ${found}`);
    return;
  }
  throw new Error("a wrong limit was accepted");
}

onWarning(({ code, message }: Warning) => holds(code !== "" && message !== "", "warning"));
policies();
decisions();
errors();
saves();
await waits();
await shares();
console.log("the released program runs");
