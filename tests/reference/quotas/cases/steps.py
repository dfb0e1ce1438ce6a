from collections.abc import Iterator

from policy import DAY_MS, MAX_NOW_MS
from quotas.case import World, start

NAME = "steps"
PROBES = "Stepped sliding windows: times round down to the step, and a permit counts for the window and one step."


def cases() -> Iterator[World]:
    yield from rounding()
    yield from operations()


def rounding() -> Iterator[World]:
    w, a = start("million-a-day", "The permits of one step return together.", "sliding 1000000/day by minute")
    a.check(1000, 600_000, "A 400000")
    a.check(59_000, 400_000, "A 0")
    a.check(86_401_000, 1, "D 59000")
    a.check(86_460_000, 1, "A 999999")
    yield w

    why = "The last millisecond of a step and the first of the next return one step apart."
    for unit, step in (("second", 1000), ("minute", 60_000), ("hour", 3_600_000), ("day", DAY_MS)):
        w, a = start(f"by-{unit}", why, f"sliding 3/2 {unit}s by {unit}")
        a.check(0, 1, f"A 2 reset {3 * step}")
        a.check(step - 1, 1, f"A 1 reset {2 * step + 1} at {step - 1}")
        a.check(step, 1, "A 0")
        a.peek(3 * step - 1, 2, "D 1")
        a.check(3 * step, 3, f"D {step} remaining 2")
        a.check(4 * step, 3, "A 0")
        yield w

    w, a = start("largest-time", "The longest window and a step are more than 366 days.", "sliding 1/366d by day")
    a.check(0, 1, f"A 0 reset {367 * DAY_MS}")
    a.check(MAX_NOW_MS, 1, "A 0")
    a.check(MAX_NOW_MS, 1, f"D {367 * DAY_MS - MAX_NOW_MS % DAY_MS}")
    yield w


def operations() -> Iterator[World]:
    limits = "sliding 10/3s by second"
    w, a = start("refunds", "A refund finds the entry of its step, for as long as that counts.", limits)
    first, second, third = a.check(1200, 2), a.check(1700, 3), a.check(1999, 1)
    a.check(2000, 4, "A 0")
    a.refund(2500, second, 3)
    a.settle(4999, first, 1, -1)
    a.remaining(4999, 4)
    a.refund(5000, third, 0)
    yield w

    w, a = start("charges-and-blocks", "A charge during a block counts in the step in which the block ends.", limits)
    a.charge(500, 12, "A 0 reset 3500")
    a.block(500, 2000, "D 3500 blocked")
    a.charge(600, 10, "A 0 at 2500 blocked")
    a.check(4000, 1, "D 2000")
    yield w

    w, a = start("views", "A view must repeat the window and the step.", "sliding 5/hour by minute")
    a.check(61_000, 5, "A 0")
    a.view("sliding 200000/hour by minute").check(62_000, 1, "A 199994")
    for other in ("hour", "61m", "hour by second", "2h by minute"):
        a.refuses_view(f"sliding 9/{other}", "E malformed")
    yield w

    why = "The 67th entry of a log with the limit 1 merges two, in slices of a 64th of the window and one step."
    w, a = start("merged-entries", why, "sliding 1/128s by second")
    for step in range(67):
        a.charge(2500 + step * 1000, 1)
    a.view("sliding 67/128s by second").peek(70_000, 1, "D 61000")
    a.view("sliding 67/128s by second").peek(70_000, 2, "D 63000")
    yield w

    w, a = start("sweeps", "A key stays until its last entry expires.", limits)
    a.check(1999, 1)
    a.sweep(4999, 0)
    a.sweep(5000, 1)
    yield w
