"""Loads the native module, with a helpful error in subinterpreters, which it does not support."""

import importlib
import sys

ONLY_MAIN = (
    "ratelimit works only in the main interpreter of a process. Under mod_wsgi, add this line to the configuration of "
    "Apache: WSGIApplicationGroup %{GLOBAL}"
)


def is_main() -> bool:
    """Returns whether this is the process's main interpreter."""
    try:
        interpreters = importlib.import_module("_xxsubinterpreters")
    except ImportError:  # A build without them has only one.
        return True
    return bool(interpreters.get_current() == interpreters.get_main())


def load() -> None:
    """Imports the native module."""
    # CPython 3.12 and later check this on import.
    if sys.version_info < (3, 12) and not is_main():
        raise ImportError(ONLY_MAIN)
    try:
        importlib.import_module("._ratelimit", __package__)
    except ImportError as error:
        raise ImportError(ONLY_MAIN) if "subinterpreters" in str(error) else error from None


load()
