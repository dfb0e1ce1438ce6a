"""Gives the long deadline to the programs and servers that a test starts. conftest.py puts this on their PYTHONPATH.

It waits for the program's own import of the package, because tests of gevent and of exit hooks depend on that order.
"""

import sys
from importlib.machinery import PathFinder, SourceFileLoader

from deadlines import LONG_MS, keyword_defaults


class Loader(SourceFileLoader):
    def exec_module(self, module):
        super().exec_module(module)
        # The older package of the same name has no stores.
        if hasattr(module, "shared"):
            for defaults in keyword_defaults():
                defaults["deadline_ms"] = LONG_MS


class Finder:
    def find_spec(self, name, path, target=None):
        if name != "ratelimit":
            return None
        spec = PathFinder.find_spec(name, path, target)
        if spec and spec.origin:
            spec.loader = Loader(name, spec.origin)
        return spec


sys.meta_path.insert(0, Finder())
