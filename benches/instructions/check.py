"""A check in Python: `check.py CALLS`. compare.py has the rules of a workload."""

import os
import sys
from itertools import cycle, islice

from ratelimit import Limiter


def main(calls: int) -> None:
    limiter = Limiter("1000000000/day")
    keys = [f"tenant-7:user:{number:026}" for number in range(1000)]
    for _ in range(2):
        for key in islice(cycle(keys), calls):
            assert limiter.check(key)
        os.getppid()


if __name__ == "__main__":
    main(int(sys.argv[1]))
