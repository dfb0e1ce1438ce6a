/** Calendar and stepped policies, and usage. Released lines stay as they are. */
import { Limiter, shared } from "ratelimit-rs";
import type { Usage } from "ratelimit-rs";

const api = new Limiter("sliding 1000000/day by minute; 10000/month from day 15 in UTC+05:30");
for (const policy of new Limiter(api.policies).policies) {
  if (policy.algorithm === "fixed_window") policy.period satisfies string | undefined;
  if (policy.algorithm === "sliding_window") policy.step satisfies "second" | "minute" | "hour" | "day" | undefined;
}

const stored = shared("10000/month", { name: "usage", store: "memory://" });
const all: Usage[] = [...api.usage("acme"), ...api.usageAt("acme", 0), ...(await stored.usage("acme"))];
for (const { policy, limit, used, remaining, resetAfterMs, blocked } of all) {
  [policy, limit, used, remaining, resetAfterMs] satisfies number[];
  blocked satisfies boolean;
}
