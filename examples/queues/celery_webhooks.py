"""Sends webhooks with Celery, at a limited rate for each host. A host's backlog does not hold up the others.

Two limiters share the work. `turns` gives each task a start time, so that the backlog occupies no worker process.
`calls` enforces the limit, also when tasks run late, twice or again after a failure.
docs/guides/job-queues.md shows how to run it.
"""

import os
import time
from functools import cache

import httpx
from celery import Celery, Task
from celery.exceptions import Ignore, Reject
from kombu.exceptions import OperationalError

import ratelimit
from ratelimit.httpx import PacedTransport

REDIS = os.environ.get("REDIS_URL", "redis://localhost:6379")
PER_SECOND = 20
# The hosts that have another rate. Stands in for your database.
PER_SECOND_BY_HOST = {"slow.example.com": 5}
# Leave this as it is: it is part of the storage key, so old and new workers would have separate counters in a deploy.
# Each host's rate comes from a view.
STORED_POLICY = "bucket 2 + 3600/hour"
GRACE_S = 0.25
# Workers hold the waiting tasks. If one is killed or the broker restarts, they return only after this long.
VISIBILITY_TIMEOUT_S = 900
# Keep this below the visibility timeout, after which the broker delivers a waiting task a second time.
MAX_COUNTDOWN_S = 600

app = Celery("webhooks", broker=REDIS)
app.conf.broker_transport_options = {"visibility_timeout": VISIBILITY_TIMEOUT_S}
# With a prefetch limit, a worker can read tasks only as fast as it sends them, so other hosts wait behind a backlog.
# Without one, a single worker can take all tasks, so run your other tasks on other workers.
app.conf.worker_prefetch_multiplier = 0
turns = ratelimit.shared(STORED_POLICY, name="turns", store=REDIS)
calls = ratelimit.shared(STORED_POLICY, name="calls", store=REDIS, on_store_error="deny")


def key_of(url: str | httpx.URL) -> str:
    """Webhooks with the same key share a limit."""
    return httpx.URL(url).netloc.decode()


class Pacing:
    def __init__(self, per_second: int) -> None:
        policy = f"bucket 2 + {per_second}/second"
        self.interval_s = 1 / per_second
        self.turns = turns.with_limits(policy)
        # Timers are inexact, so a punctual task may wait briefly. If overdue tasks did, they would occupy all workers.
        self.punctual = paced_client(policy, GRACE_S)
        self.overdue = paced_client(policy, 0)


def paced_client(policy: str, timeout_s: float) -> httpx.Client:
    view = calls.with_limits(policy)
    return httpx.Client(transport=PacedTransport(view, key=lambda request: key_of(request.url), timeout=timeout_s))


@cache  # A paced client keeps its connections and each key's backoff, so it must outlive a task.
def pacing_at(per_second: int) -> Pacing:
    return Pacing(per_second)


def pacing_of(url: str) -> Pacing:
    return pacing_at(PER_SECOND_BY_HOST.get(key_of(url), PER_SECOND))


def book_turn(url: str) -> float:
    """Returns the time of the key's next free turn, and takes that turn."""
    pacing = pacing_of(url)
    # The charge becomes debt. `reset_after` is the wait for the next turn, and this task has the one before.
    booked = pacing.turns.charge(key_of(url), 1)
    return time.time() + max(0, booked.reset_after - pacing.interval_s)


def forget_turns(url: str) -> None:
    """Call this after you remove a host's tasks from the queue, or new tasks wait for the turns of those."""
    turns.reset(key_of(url))


def countdown(due_at_s: float) -> float:
    return min(max(0, due_at_s - time.time()), MAX_COUNTDOWN_S)


def enqueue(url: str, body: str) -> None:
    due_at_s = book_turn(url)
    deliver.apply_async((url, body, due_at_s), countdown=countdown(due_at_s))


@app.task(
    bind=True,
    acks_late=True,
    reject_on_worker_lost=True,  # Otherwise Celery drops the task of a pool process that is killed.
    autoretry_for=(httpx.HTTPError,),
    max_retries=10,
    retry_backoff=True,
    retry_backoff_max=MAX_COUNTDOWN_S,
    retry_jitter=False,  # Jitter only shortens the backoff, and `calls` spreads the retries anyway.
)
def deliver(self: "Task[[str, str, float], None]", url: str, body: str, due_at_s: float) -> None:
    late_s = time.time() - due_at_s
    if late_s > -GRACE_S:  # Otherwise its turn is more than one countdown away.
        pacing = pacing_of(url)
        client = pacing.punctual if late_s < GRACE_S else pacing.overdue
        try:
            client.post(url, content=body).raise_for_status()
            return
        except ratelimit.RateLimited as denial:
            if denial.decision.blocked:  # The host has asked for a pause, so its turns must begin after that.
                pacing.turns.block(key_of(url), ms=denial.decision.retry_after_ms or 1)
            due_at_s = book_turn(url)
    try:  # Unlike `self.retry`, this does not count toward `max_retries`.
        self.signature_from_request(args=(url, body, due_at_s), countdown=countdown(due_at_s)).apply_async()
    except OperationalError as error:  # The broker is down.
        raise Reject(error, requeue=True) from error
    raise Ignore
