// The test helpers that reach every limiter.
import { ManualClock } from "ratelimit-rs";
import { clearLimits, disableLimits, setClock, type TestOptions } from "ratelimit-rs/testing";

const options: TestOptions = { everything: true };
const undo: (() => void)[] = [setClock(), setClock(new ManualClock()), disableLimits(), disableLimits(options)];
for (const each of undo) each();
await (clearLimits(options) satisfies Promise<void>);
