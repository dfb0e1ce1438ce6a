"""The CLI: `python -m ratelimit replay | explain`.

`replay` tests a limit against an access log, and `explain` describes what a limit allows.
"""

import signal
import sys

from . import _process  # noqa: F401  Warns if another package has replaced `__init__.py`.
from ._ratelimit import _command


def main() -> int:
    """Runs the CLI with this process's arguments and returns its exit status."""
    # Python's handler cannot run while Rust does, so let Ctrl-C terminate the process.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    return _command(["ratelimit", *sys.argv[1:]])


if __name__ == "__main__":
    sys.exit(main())
