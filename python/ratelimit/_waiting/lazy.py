"""Lazy imports of optional or slow libraries."""

import sys
from importlib import import_module
from typing import Any


class LazyModule:
    """A proxy that imports its module on first attribute access."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __getattr__(self, attribute: str) -> Any:
        # Tools such as doctest probe every global for these.
        if attribute.startswith("__"):
            raise AttributeError(attribute)
        return getattr(sys.modules.get(self._name) or import_module(self._name), attribute)
