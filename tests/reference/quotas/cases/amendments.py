from collections.abc import Iterator

from policy import MAX_U32
from quotas.amend_traffic import random_amendments
from quotas.case import World, start

NAME = "late-charges"
PROBES = "Charges that reach a store after their time, and their refunds. Only the driver sends them."


def cases() -> Iterator[World]:
    yield from windows()
    yield from buckets()
    yield from times()
    yield from (random_amendments(1, index) for index in range(6))


def windows() -> Iterator[World]:
    w, limiter = start("fixed", "A window takes all of a charge from its own time, or none.", "10/minute; 100/day")
    limiter.amend(70_000, 7, 59_999, "A 10")
    limiter.amend(70_000, 3, 60_000, "A 7")
    limiter.usage(70_000, "3 7 50000, 10 90 86330000")
    limiter.amend(80_000, -7, 59_999, "A 7")
    limiter.usage(80_000, "3 7 40000, 3 97 86320000")
    yield w

    w, limiter = start("sliding", "A log has the charge at the start of a 64th of its window.", "sliding 10/64s")
    limiter.check(30_000, 1, "A 9")
    limiter.amend(40_000, 6, 10_999, "A 3")
    limiter.amend(40_000, -2, 10_999, "A 5")
    limiter.usage(73_999, "5 5 1")
    limiter.usage(74_000, "1 9 20000")
    limiter.amend(74_000, 6, 10_999, "A 9")
    yield w

    w, limiter = start("long-log", "A late charge finds its place among many grants.", "sliding 1000/64s")
    for time in range(5_000, 35_000, 100):
        limiter.check(time, 1)
    for at_ms in (1_000, 20_050, 34_999, 5_000):
        limiter.amend(35_000, 100, at_ms)
    limiter.amend(35_000, -30, 20_050, "A 330")
    limiter.usage(64_999, "670 330 1")
    limiter.usage(69_000, "469 531 100")
    limiter.usage(84_000, "249 751 100")
    for time in range(84_000, 100_000, 200):
        limiter.check(time, 1)
    yield w

    w, limiter = start("largest-sum", "Expired grants leave room for a late charge.", "sliding 10/64s; 10/day")
    limiter.charge(0, MAX_U32)
    limiter.amend(70_000, 4, 69_000)
    limiter.usage(70_000, f"4 6 63000, {MAX_U32} 0 86330000")
    yield w


def buckets() -> Iterator[World]:
    w, limiter = start("bucket", "A bucket has refilled since the charge.", "bucket 100 + 1/second")
    limiter.amend(30_000, 50, 10_000, "A 70")
    limiter.amend(30_000, 15, 10_000, "A 70")
    limiter.amend(30_000, 25, 10_000, "A 65")
    limiter.amend(40_000, -50, 10_000, "A 100")
    yield w

    w, limiter = start("busy-bucket", "The refill after the last write is subtracted once.", "bucket 100 + 1/second")
    limiter.check(0, 60, "A 40")
    limiter.amend(30_000, 20, 10_000, "A 50")
    yield w


def times() -> Iterator[World]:
    w, limiter = start("age", "The age corrects a time that the sender's clock has put too late.", "10/minute")
    limiter.amend(70_000, 4, 100_000, "A 10", age_ms=20_000)
    limiter.amend(70_000, 4, 100_000, "A 6", age_ms=10_000)
    limiter.amend(70_000, 4, 50_000, "A 6", age_ms=10_000)
    yield w

    w, limiter = start("blocked", "A late charge keeps a block, and misses the window after it.", "10/minute; 100/day")
    limiter.block(10_000, 60_000)
    limiter.amend(20_000, 4, 5_000, "A 0 blocked")
    limiter.usage(70_000, "0 10 50000, 4 96 86330000")
    yield w
