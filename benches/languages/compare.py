"""A check in each language over the C library, beside the same check in C: `compare.py FOLDER`.

Each program takes a number of passes, and a directory for the file store. It checks 1,000 keys that often to warm up,
does it again, and prints the seconds for one check.
"""

import os
import subprocess
import sys
from pathlib import Path

from rounds import Side, compare

BENCH = os.environ["BENCH"]
C, GO = [f"{BENCH}/check-c", "500"], [f"{BENCH}/check-go", "500"]
JAVA = ["java", "-cp", f"{BENCH}/java:{BENCH}/jna.jar", "Check", "500"]
SCRIPTS = {
    "LuaJIT": ["luajit", "check.lua", "200"],
    "PHP": ["php", "-d", "ffi.enable=1", "check.php", "20"],
    "Ruby": ["ruby", "check.rb", "20"],
}


def side(*command: str) -> Side:
    environment = {**os.environ, "LD_LIBRARY_PATH": f"{os.environ['RATELIMIT_PREFIX']}/lib"}
    return lambda: float(subprocess.check_output(command, cwd=Path(__file__).parent, env=environment))


compare("Go, in memory", "x/time/rate", side(*GO), side(GO[0], "-peer", GO[1]))
for language, command in {"Go": GO, "Java": JAVA, **SCRIPTS}.items():
    compare(f"{language}, in memory", "ours in C", side(*command), side(*C))
for language, command in SCRIPTS.items():
    compare(f"{language}, in the file store", "ours in C", side(*command, sys.argv[1]), side(C[0], "100", sys.argv[1]))
