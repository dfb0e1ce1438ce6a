"""Libraries that are slow to import or optional."""

import sys
from importlib import import_module
from typing import Any


class LazyModule:
    """Stands in for a module, and imports it when an attribute is read."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __getattr__(self, attribute: str) -> Any:
        # Tools such as doctest probe every global for these.
        if attribute.startswith("__"):
            raise AttributeError(attribute)
        return getattr(sys.modules.get(self._name) or import_module(self._name), attribute)
