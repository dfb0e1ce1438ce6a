"""CPU time of a check of `sliding 100/minute`, under the traffic of simulated clients.

javascript/traffic.mjs has the same workload.
"""

import random
import time
from collections.abc import Callable
from datetime import timedelta

from check import join_expiry_threads, moving_window, ours, seconds_per_call
from floodgate import FixedMapping
from limits import RateLimitItemPerSecond

from rounds import Side, compare

LIMIT = 100
CLIENTS = 100_000
ZIPF_EXPONENT = 0.8
# A minute at 2,000 calls a second. A round is a whole window, so each has its share of expiry and sweeps.
BATCHES, CALLS_PER_BATCH = 40, 3000
# To shorten the run, a minute's calls are made in a window of this length.
WINDOW_S = 5
# After each batch, the expiry thread of `limits` visits every key that it has ever seen.
WINDOW_OF_LIMITS_S = 20

Check = Callable[[str], object]


def new_key() -> str:
    """Draws a client by inverting the distribution function of Zipf's law, in its continuous form."""
    power = 1 - ZIPF_EXPONENT
    rank = random.uniform(1, CLIENTS**power) ** (1 / power)
    return f"user:{int(rank):08}"


def side(check: Check, window_s: int) -> Side:
    due = time.monotonic()

    def run_batch() -> float:
        nonlocal due
        due += window_s / BATCHES
        wait_s = due - time.monotonic()
        # Late batches mean fewer calls per window, and so shorter logs.
        assert wait_s > -window_s / 5, f"a batch is {-wait_s:.1f} s late: this machine needs a longer window"
        time.sleep(max(0, wait_s))
        seconds = seconds_per_call(check, [new_key() for _ in range(CALLS_PER_BATCH)])
        join_expiry_threads()
        return seconds

    return run_batch


def compare_with(beside: str, window_s: int, create: Callable[[int], Check]) -> None:
    def sides() -> tuple[Side, Side]:
        return side(ours(f"sliding {LIMIT}/{window_s}s"), window_s), side(create(window_s), window_s)

    compare("Python", beside, BATCHES, sides)


def of_limits(window_s: int) -> Check:
    return moving_window(RateLimitItemPerSecond(LIMIT, window_s))


def our_fixed_window(window_s: int) -> Check:
    return ours(f"{LIMIT}/{window_s}s")


def of_floodgate(window_s: int) -> Check:
    return FixedMapping(capacity=LIMIT, period=timedelta(seconds=window_s)).trigger


if __name__ == "__main__":
    compare_with("limits, moving window", WINDOW_OF_LIMITS_S, of_limits)
    compare_with("our fixed window", WINDOW_S, our_fixed_window)
    compare_with("floodgate-rs, fixed window", WINDOW_S, of_floodgate)
