/** The paced fetch. */
import { Limiter, RateLimited, pacedFetch, shared } from "ratelimit-rs";
import type { Decision, Details, KeyLike, PacedFetchOptions } from "ratelimit-rs";

const options: PacedFetchOptions = {
  timeoutMs: 0, key: (request) => request.method, cost: async () => 1, maxPauseMs: 1000, fetch: async () => new Response(),
};
const limiter = new Limiter("5/minute");
const paced: typeof fetch = pacedFetch(limiter, options);
(await paced("https://api.example.com", { method: "POST" })) satisfies Response;
pacedFetch(shared("5/minute", { name: "pacing", store: "memory://" }), { timeoutMs: Infinity, key: "a", cost: 2, fetch });

const error = new RateLimited(limiter.check("ada", 6), "ada");
error satisfies Error & Details & { decision: Decision; key: KeyLike; code: "rate_limited" };

await pacedFetch(new Limiter("0/day"), { ...options, cost: () => 0 })("https://api.example.com");
