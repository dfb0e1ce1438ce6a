// The test helpers that reach every limiter.
// biome-ignore-all lint/correctness/useHookAtTopLevel: useClock is no React hook
import { ManualClock } from "ratelimit-rs";
import { clearLimits, disableLimits, type TestOptions, useClock } from "ratelimit-rs/testing";

const options: TestOptions = { everything: true };
const undo: (() => void)[] = [useClock(), useClock(new ManualClock()), disableLimits(), disableLimits(options)];
for (const each of undo) each();
await (clearLimits(options) satisfies Promise<void>);
