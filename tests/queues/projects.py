"""A user's project with both recipes and a Redis of its own, and the processes that run in it."""

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import redis_server
from deadlines import LONG_MS
from guides import changed
from tools import ROOT

HERE = Path(__file__).parent
EXAMPLES = ROOT / "examples/queues"
PATIENCE_S = 120
LONG_DEADLINES = {f'name: "{name}",': f'name: "{name}", deadlineMs: {LONG_MS},' for name in ("turns", "calls")}


class Project:
    def __init__(self, directory: Path, cleanup: ExitStack) -> None:
        self.directory, self.cleanup = directory, cleanup
        self.redis = cleanup.enter_context(redis_server.running())
        self.environment = {
            **os.environ,
            "PATH": os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]]),
            "PYTHONPATH": str(ROOT / "python/tests/startup"),  # It sets the long deadline.
            "REDIS_URL": self.redis.url,
        }
        self.copy(EXAMPLES / "celery_webhooks.py")
        self.copy(EXAMPLES / "bullmq-webhooks.ts", LONG_DEADLINES)
        self.write("package.json", '{"type": "module"}')
        modules = directory / "node_modules"
        modules.mkdir()
        for name in ("bullmq", "ioredis"):
            (modules / name).symlink_to(HERE / "node_modules" / name)
        for name in ("ratelimit-rs", "@types"):
            (modules / name).symlink_to(ROOT / "node/test/node_modules" / name)

    def write(self, name: str, text: str) -> None:
        (self.directory / name).write_text(text, "utf-8")

    def copy(self, file: Path, replacements: dict[str, str] | None = None) -> None:
        self.write(file.name, changed(file.read_text("utf-8"), replacements or {}))

    def lines(self, name: str) -> list[str]:
        """Returns the complete lines of a file that a process may be writing."""
        file = self.directory / name
        return file.read_text("utf-8").split("\n")[:-1] if file.exists() else []

    def start(self, command: str, output: str = "log") -> "subprocess.Popen[str]":
        with (self.directory / output).open("a") as file:
            process = subprocess.Popen(
                command.split(),
                cwd=self.directory,
                env=self.environment,
                stdin=subprocess.PIPE,
                stdout=file,
                stderr=file,
                text=True,
            )
        self.cleanup.enter_context(process)
        self.cleanup.callback(process.kill)  # Celery's pool ends with its parent.
        return process

    def until(self, condition: Callable[[], object]) -> None:
        ends_s = time.monotonic() + PATIENCE_S
        while not condition():
            if time.monotonic() > ends_s:
                raise TimeoutError("\n".join(["the log ends with:", *self.lines("log")[-40:]]))
            time.sleep(0.05)


@contextmanager
def new_project() -> Iterator[Project]:
    with ExitStack() as cleanup:
        directory = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="queues-"))
        yield Project(Path(directory), cleanup)
