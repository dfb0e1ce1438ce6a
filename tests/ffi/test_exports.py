"""The shared library has the name and the symbols that bindings/c/abi.txt lists. `cargo test` checks its types."""

import subprocess
import sys
import unittest
from ctypes import CDLL

from test_declarations import LIBRARY, ROOT, listed


class Exports(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if sys.platform != "linux":
            print("NOT RUN: the test of the library's exports needs Linux")
            raise unittest.SkipTest("needs Linux")
        lines = subprocess.check_output(["nm", "--dynamic", "--defined-only", LIBRARY], text=True).splitlines()
        cls.symbols = sorted(line.split()[-1] for line in lines)

    def test_the_symbols_are_those_that_are_listed(self):
        symbols, _ = listed()
        self.assertEqual(self.symbols, symbols, "add a new function to bindings/c/abi.txt, and remove none")

    def test_the_library_exports_nothing_but_its_own_names(self):
        self.assertEqual([name for name in self.symbols if not name.startswith("ratelimit_")], [])

    def test_the_library_is_named_after_its_abi_version(self):
        words = subprocess.check_output(["objdump", "--private-headers", LIBRARY], text=True).split()
        soname = words[words.index("SONAME") + 1]
        version = CDLL(str(LIBRARY)).ratelimit_abi_version()
        self.assertEqual(soname, f"libratelimit.so.{version}")
        title = (ROOT / "bindings/c/abi.txt").read_text().splitlines()[0]
        self.assertEqual(title, f"ABI {version} of 64-bit Linux: {soname}")
