"""The Celery recipe, with a record of its events. As a program, it runs each line of its input.

A line is `enqueue URL BODY`, `empty`, or `forget URL`.
"""

import os
import sys

from celery import signals
from celery_webhooks import app, enqueue, forget_turns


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
    commands = {"enqueue": enqueue, "empty": app.control.purge, "forget": forget_turns}
    for line in sys.stdin:
        command, *arguments = line.split()
        commands[command](*arguments)
        record("done", line.strip())
