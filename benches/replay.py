"""A replay of a log, beside mawk, which only counts the lines by their first field: `replay.py LOG`."""

import os
import subprocess
import sys
import time

from rounds import compare


def seconds(*command: str) -> float:
    start = time.perf_counter()
    subprocess.run([*command, sys.argv[1]], stdout=subprocess.DEVNULL, check=True)
    return time.perf_counter() - start


compare(
    "`ratelimit replay`, a million lines",
    "mawk",
    lambda: seconds(f"{os.environ['RATELIMIT_BUILT']}/ratelimit", "replay", "--limit", "100/minute"),
    lambda: seconds("mawk", "{n[$1]++}"),
)
