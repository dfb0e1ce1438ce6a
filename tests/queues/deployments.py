"""A recipe in operation: a producer, two workers with two slots each, a busy host and a quiet one."""

import subprocess
from dataclasses import dataclass

from guides import changed
from hosts import Host
from projects import HERE, PATIENCE_S, Project

WORKERS = 2
SLOTS = 2 * WORKERS


@dataclass(frozen=True)
class Queue:
    name: str
    recipe: str
    program: str
    producer: str
    worker: str


BULLMQ = Queue(
    "BullMQ",
    "bullmq-webhooks.ts",
    "observed-bullmq.mjs",
    "node observed-bullmq.mjs",
    "node observed-bullmq.mjs worker",
)
CELERY = Queue(
    "Celery",
    "celery_webhooks.py",
    "observed_celery.py",
    "python observed_celery.py",
    "celery --app observed_celery worker --concurrency 2 --without-gossip --without-mingle",
)


class Deployment:
    def __init__(self, queue: Queue, project: Project, broker_url: str | None = None) -> None:
        """Starts the producer, but no worker. By default, the limiters' Redis is also the broker."""
        self.queue, self.project, self.until = queue, project, project.until
        self.busy = project.cleanup.enter_context(Host())
        self.quiet = project.cleanup.enter_context(Host())
        self.workers: list[subprocess.Popen[str]] = []
        broker_url = broker_url or project.redis.url
        project.environment |= {"BROKER_URL": broker_url, "CELERY_BROKER_URL": broker_url}
        project.copy(HERE / queue.program)
        self.producer = project.start(queue.producer)

    def deploy(self, replacements: dict[str, str]) -> "subprocess.Popen[str]":
        """Edits the recipe, and starts a new producer. Returns the old one, which keeps running, as the workers do."""
        self.until(lambda: "producer" in self.project.lines("ready"))  # It has read the old recipe.
        recipe = (self.project.directory / self.queue.recipe).read_text("utf-8")
        self.project.write(self.queue.recipe, changed(recipe, replacements))
        old, self.producer = self.producer, self.project.start(self.queue.producer)
        return old

    def start_workers(self, count: int = WORKERS) -> None:
        expected = self.project.lines("ready").count("worker") + count
        self.workers = [self.project.start(self.queue.worker) for _ in range(count)]
        self.until(lambda: self.project.lines("ready").count("worker") == expected)

    def stop_workers(self) -> None:
        for worker in self.workers:
            worker.terminate()
        for worker in self.workers:
            worker.wait(PATIENCE_S)

    def run(self, *commands: str, producer: "subprocess.Popen[str] | None" = None) -> None:
        """Returns when a producer, by default the newest, has run the commands."""
        expected = len(self.project.lines("done")) + len(commands)
        stdin = (producer or self.producer).stdin
        assert stdin is not None
        stdin.writelines(f"{command}\n" for command in commands)
        stdin.flush()
        self.until(lambda: len(self.project.lines("done")) == expected)

    def enqueue(self, host: Host, count: int) -> None:
        """Returns when the queue has the jobs. Their bodies are the numbers from 0."""
        self.run(*(f"enqueue {host.url} {number}" for number in range(count)))

    def until_delivered(self, host: Host, count: int) -> None:
        self.until(lambda: len(host.delivered()) >= count)

    def starts(self) -> list[tuple[str, float]]:
        """Returns the body and the booked time of each start of a job for the busy host."""
        starts = (line.split() for line in self.project.lines("starts"))
        return [(body, float(due_at_s)) for url, body, due_at_s in starts if url == self.busy.url]
