// Sends webhooks with BullMQ, at a limited rate for each host. A host's backlog does not hold up the others.
//
// Two limiters share the work. `turns` gives each job a start time, so that the backlog waits in the queue and not in a
// worker. `calls` enforces the limit, also when jobs run late, twice or again after a failure.
// docs/guides/job-queues.md shows how to run it.

import { DelayedError, type Job, type Queue } from "bullmq";
import { pacedFetch, RateLimited, shared } from "ratelimit-rs";

export type Webhook = { url: string; body: string; dueAtMs: number };

const store = process.env.REDIS_URL ?? "redis://127.0.0.1:6379";
const PER_SECOND = 20;
/** The hosts that have another rate. Stands in for your database. */
const PER_SECOND_BY_HOST = new Map([["slow.example.com", 5]]);
// Leave this as it is: it is part of the storage key, so old and new workers would have separate counters in a deploy.
// Each host's rate comes from a view.
const STORED_POLICY = "bucket 2 + 3600/hour";
const GRACE_MS = 250;

export const connection = { url: store };
const turns = shared(STORED_POLICY, { name: "turns", store });
const calls = shared(STORED_POLICY, { name: "calls", store, onStoreError: "deny" });

/** Webhooks with the same key share a limit. */
function keyOf(url: string): string {
  return new URL(url).host;
}

function createPacing(perSecond: number) {
  const policy = `bucket 2 + ${perSecond}/second`;
  const key = (request: Request) => keyOf(request.url);
  return {
    intervalMs: 1000 / perSecond,
    turns: turns.withLimits(policy),
    // Timers are inexact, so a punctual job may wait briefly. If overdue jobs did, they would occupy all workers.
    punctual: pacedFetch(calls.withLimits(policy), { fetch, key, timeoutMs: GRACE_MS }),
    overdue: pacedFetch(calls.withLimits(policy), { fetch, key, timeoutMs: 0 }),
  };
}

// A paced client remembers each key's backoff, so it must outlive a job.
const pacings = new Map<number, ReturnType<typeof createPacing>>();

function pacingOf(url: string) {
  return pacings.getOrInsertComputed(PER_SECOND_BY_HOST.get(keyOf(url)) ?? PER_SECOND, createPacing);
}

/** Returns the time of the key's next free turn, and takes that turn. */
async function bookTurn(url: string): Promise<number> {
  const pacing = pacingOf(url);
  // The charge becomes debt. `resetAfterMs` is the wait for the next turn, and this job has the one before.
  const { resetAfterMs } = await pacing.turns.charge(keyOf(url), 1);
  return Date.now() + Math.max(0, Math.ceil(resetAfterMs - pacing.intervalMs));
}

/** Call this after you remove a host's jobs from the queue, or new jobs wait for the turns of those. */
export async function forgetTurns(url: string): Promise<void> {
  await turns.reset(keyOf(url));
}

export async function enqueue(queue: Queue<Webhook>, url: string, body: string): Promise<void> {
  const dueAtMs = await bookTurn(url);
  const options = {
    delay: Math.max(0, dueAtMs - Date.now()),
    attempts: 11,
    backoff: { type: "exponential", delay: 1000 },
    removeOnComplete: true,
  };
  await queue.add("webhook", { url, body, dueAtMs }, options);
}

/** The processor: pass it to `new Worker`. */
export async function deliver(job: Job<Webhook>, token?: string): Promise<void> {
  const { url, body, dueAtMs } = job.data;
  const pacing = pacingOf(url);
  const send = Date.now() < dueAtMs + GRACE_MS ? pacing.punctual : pacing.overdue;
  try {
    // A redirect that `fetch` follows would not be paced.
    const response = await send(url, { method: "POST", body, redirect: "manual", signal: AbortSignal.timeout(5000) });
    await response.body?.cancel();
    if (!response.ok) throw new Error(`status ${response.status}`);
  } catch (error) {
    if (!(error instanceof RateLimited)) throw error;
    const { blocked, retryAfterMs } = error.decision;
    // The host has asked for a pause, so its turns must begin after that.
    if (blocked) await pacing.turns.block(keyOf(url), { ms: retryAfterMs || 1 });
    await job.updateData({ url, body, dueAtMs: await bookTurn(url) });
    await job.moveToDelayed(job.data.dueAtMs, token); // This does not count toward `attempts`.
    throw new DelayedError();
  }
}
