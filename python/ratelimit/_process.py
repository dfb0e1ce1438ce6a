"""Process-wide setup that runs on import."""

import atexit
import logging
import os
from pathlib import Path

from ._ratelimit import Cluster, _detach, _forked

logger = logging.getLogger("ratelimit")


def count_forks() -> None:
    """Registers the fork hook, so that a limiter can warn when a child process uses it."""
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=_forked)


def register_exit_hooks() -> None:
    """At exit, leaves all clusters and then stops background threads from entering the interpreter."""
    atexit.register(_detach)
    # This runs first, so its warnings are still logged.
    atexit.register(Cluster._leave_all, 5)


def warn_of_package_conflict(site: Path = Path(__file__).parents[1]) -> None:
    """Warns if the older `ratelimit` package is also installed: both use the same directory."""
    if any(site.glob("ratelimit-*.dist-info")) or any(site.glob("ratelimit-*.egg-info")):
        logger.warning(
            "the packages ratelimit and ratelimit-rs are both installed in %s and overwrite each other: "
            "uninstall both, then install ratelimit-rs",
            site,
            extra={"ratelimit_warning": "two_packages"},
        )
