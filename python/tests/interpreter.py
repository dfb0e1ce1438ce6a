"""Runs programs in separate interpreters, and inspects the threads of this one."""

import subprocess
import sys
import textwrap
import threading
import traceback
from pathlib import Path

# Since 3.12, Python warns of a fork in a process that has threads, such as those of a store.
NO_FORK_WARNING = "-Wignore:This process (pid=:DeprecationWarning"


def run(program: str, *options: str) -> subprocess.CompletedProcess[str]:
    """Runs a program in a separate interpreter."""
    command = [sys.executable, *options, NO_FORK_WARNING, "-c", textwrap.dedent(program)]
    # Not in the folder of the sources, which would be imported instead of the installed package.
    return subprocess.run(command, capture_output=True, text=True, cwd=Path(__file__).parent)


def said(program: str, *options: str) -> str:
    done = run(program, *options)
    assert done.returncode == 0, done.stderr
    return done.stdout + done.stderr


def printed(program: str, *options: str) -> str:
    """Like `said`, without the log. For programs in which a stall causes a warning, such as that of a lost lease."""
    done = run(program, *options)
    assert done.returncode == 0, done.stderr
    assert "Traceback" not in done.stderr, done.stderr
    return done.stdout


def is_waiting(thread: threading.Thread) -> bool:
    """Returns whether a thread sleeps in a blocking call of a limiter."""
    frame = sys._current_frames().get(thread.ident or 0)
    return frame is not None and "sleep(" in traceback.format_stack(frame, 1)[0]
