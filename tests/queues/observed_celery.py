"""The Celery recipe, with a record of its events. As a program, it enqueues each line `URL BODY` of its input."""

import os
import sys

from celery import signals
from celery_webhooks import app, enqueue


def record(file_name: str, line: str) -> None:
    with open(file_name, "a") as file:
        file.write(f"{line}\n")


@signals.task_prerun.connect
def record_start(args: tuple[str, str, float], **_: object) -> None:
    record("starts", " ".join(map(str, args)))
    record("pids", str(os.getpid()))


@signals.worker_ready.connect
def record_worker(**_: object) -> None:
    record("ready", "worker")


if __name__ == "__main__":
    app.connection().connect()
    record("ready", "producer")
    for line in sys.stdin:
        enqueue(*line.split())
        record("enqueued", line.strip())
