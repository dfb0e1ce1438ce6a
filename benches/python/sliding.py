"""A stress test: CPU time of a check in a sliding window whose logs are all long, and of a denial for one hot key."""

import time
from collections.abc import Callable
from itertools import cycle
from random import sample
from statistics import mean

from check import KEYS, join_expiry_threads, key_of, moving_window, of_floodgate, ours, seconds_per_call
from limits import RateLimitItemPerHour, RateLimitItemPerSecond

from rounds import Side, compare

# How many grants each log of a sliding window holds.
GRANTS = 50


def steady_side(call: Callable[[str], object], window_s: float = 0.1, passes: int = 25) -> Side:
    """Calls each key GRANTS times in a window, so that its log stays full while grants keep expiring."""
    # Creating new strings would take longer than a pass may.
    keys = [key_of(number) for number in range(KEYS)]
    orders = cycle([sample(keys, KEYS) for _ in range(8)])
    next_pass = 0.0

    def run_pass() -> float:
        nonlocal next_pass
        while time.monotonic() < next_pass:
            pass
        next_pass = time.monotonic() + window_s / GRANTS
        return seconds_per_call(call, next(orders))

    def run() -> float:
        if time.monotonic() - next_pass > window_s / 10:
            # The logs are new, or have drained during the other side's turn.
            for _ in range(GRANTS):
                run_pass()
        seconds = mean(run_pass() for _ in range(passes))
        join_expiry_threads()
        return seconds

    return run


def denied_side(call: Callable[[str], object]) -> Side:
    """Calls one key, which has used up its limit of GRANTS in as many different milliseconds."""
    for _ in range(GRANTS):
        call(key_of(0))
        time.sleep(0.001)

    def run() -> float:
        seconds = seconds_per_call(call, [key_of(0) for _ in range(KEYS)])
        join_expiry_threads()
        return seconds

    return run


def main() -> None:
    def allowed(beside: str, create: Callable[[], Side]) -> None:
        compare("Python, sliding window", beside, 2, lambda: (steady_side(ours("sliding 5000/100ms")), create()))

    def denied(beside: str, create: Callable[[], Side]) -> None:
        what = "Python, sliding window, denied key"
        compare(what, beside, 6, lambda: (denied_side(ours(f"sliding {GRANTS}/hour")), create()))

    # For as many grants, `limits` needs a window in which our turn fits between two of its passes.
    allowed("limits, moving window", lambda: steady_side(moving_window(RateLimitItemPerSecond(5000, 15)), 15, passes=1))
    allowed("our fixed window", lambda: steady_side(ours()))
    allowed("floodgate-rs, fixed window", lambda: steady_side(of_floodgate()))
    denied("limits, moving window", lambda: denied_side(moving_window(RateLimitItemPerHour(GRANTS))))
    denied("our fixed window", lambda: denied_side(ours(f"{GRANTS}/year")))


if __name__ == "__main__":
    main()
