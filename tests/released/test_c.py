"""Compiles the C programs, which name each function, field and constant of the header, and runs them."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
BUILT = ROOT / os.environ.get("RATELIMIT_BUILT", "target/debug")
FLAGS = ["-std=c11", "-Wall", "-Wextra", "-Werror", "-pedantic"]
LIBRARY, SONAME = "libratelimit.so", "libratelimit.so.0"
if sys.platform == "darwin":
    LIBRARY, SONAME = "libratelimit.dylib", "libratelimit.0.dylib"


class Released(unittest.TestCase):
    def test_each_program_compiles_and_runs(self) -> None:
        for name in ("limiter.c", "quotas.c", "stores.c"):
            with self.subTest(name), tempfile.TemporaryDirectory() as folder:
                # The name by which compiled programs load the library.
                library, program = Path(folder, SONAME), Path(folder, "program")
                library.symlink_to(BUILT / LIBRARY)
                linked = [library, f"-Wl,-rpath,{folder}", "-o", program]
                subprocess.run(["cc", *FLAGS, f"-I{ROOT / 'include'}", HERE / "c" / name, *linked], check=True)
                self.assertEqual(subprocess.check_output([program], cwd=folder, text=True, timeout=120), "ok\n")


if __name__ == "__main__":
    unittest.main()
