/** Settling on the result of checkAll and consumeAll. Released lines stay as they are. */
import { Limiter, checkAll, consumeAll, shared } from "ratelimit-rs";
import type { Decisions, Held } from "ratelimit-rs";

const tokens = new Limiter("sliding 100/minute");
const now: Held<number> = checkAll([[tokens, "ada", 40]]);
[now.settle(tokens, 5), now.cancel()] satisfies number[];

const stored = shared("sliding 100/minute", { name: "tokens", store: "memory://" });
const later: Held = await consumeAll([[stored, "ada", 40]], { timeoutMs: 0 });
[await later.settle(stored, 5), await later.cancel()] satisfies number[];
if (!later.allowed) later.refusal.retryAfterMs satisfies number | null;

[now, later, { allowed: true, decisions: [], refusal: null, index: null }] satisfies Decisions[];
