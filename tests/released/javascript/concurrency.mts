/** Concurrency limits. */
import type {
  AcquireOptions,
  Concurrency,
  ConcurrencyOptions,
  Lease,
  ReservationOptions,
} from "ratelimit-rs/concurrency";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit } from "ratelimit-rs/fetch";

const options: ConcurrencyOptions = { name: "jobs", store: "memory://", leaseMs: 5000, onStoreError: "deny" };
const wait: AcquireOptions = { timeoutMs: 5000, signal: new AbortController().signal };
const jobs: Concurrency = concurrency(3, options);
const lease: Lease = await jobs.withLimit(5).hold("ada", wait);
[jobs.limit, lease.decision.remaining, jobs.stats().allowed] satisfies number[];
(await jobs.run("ada", () => jobs.inFlight("ada"), wait)) satisfies number;
await lease.release();
{
  await using _lease = await jobs.hold("ada");
}
rateLimit(jobs, { key: () => "ada" });
rateLimit(() => jobs.withLimit(1), { key: () => "ada" });
jobs.close();
const other = concurrency(1, options);
await (other.ready(5000) satisfies Promise<void>);
await (other.clear() satisfies Promise<void>);
other.name satisfies string | undefined;
concurrency(1, { deadlineMs: 1000, maxIdentities: 10, maxWaiters: 10, clock: () => 5 }).close();
const reservation: ReservationOptions = { id: "run-1" };
(await other.reserve("ada", reservation)).allowed satisfies boolean;
(await other.release("ada", reservation)) satisfies boolean;
