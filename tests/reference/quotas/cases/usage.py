from collections.abc import Iterator

from periods import utc_ms
from policy import DAY_MS, MAX_NOW_MS, MAX_U32
from quotas.calendar_traffic import random_calendars
from quotas.case import World, start

NAME = "usage"
PROBES = "The usage of each policy of a key: used, remaining and reset. It changes nothing."


def cases() -> Iterator[World]:
    yield from algorithms()
    yield from keys()
    yield from (random_calendars(1, index) for index in range(8, 12))


def algorithms() -> Iterator[World]:
    w, a = start("stack", "There is one item for each policy.", "100/minute; 10000/month")
    now_ms = utc_ms("2027-01-31 23:00")
    a.charge(now_ms - DAY_MS, 9990)
    a.check(now_ms, 10, "A 0")
    a.check(now_ms, 1, "D 3600000 policy 1")
    a.usage(now_ms, "10 90 60000, 10000 0 3600000")
    a.usage(now_ms + 3_600_000, f"0 100 60000, 0 10000 {28 * DAY_MS}")
    yield w

    w, a = start("bucket", "A bucket has used its missing permits, rounded up.", "bucket 10 + 1/s")
    a.charge(0, 25)
    a.usage(500, "25 0 15500")
    a.usage(16_000, "9 1 1000")
    a.usage(24_999, "1 9 1")
    a.usage(25_000, "0 10 0")
    yield w

    why = "A log resets when remaining rises, which depends on the view's limit."
    w, a = start("logs", why, "sliding 10/minute; sliding 10/minute by second")
    a.check(500, 4)
    a.check(10_500, 3)
    a.usage(20_000, "7 3 40500, 7 3 41000")
    a.view("sliding 3/minute; sliding 4/minute by second").usage(20_000, "7 0 50500, 7 0 41000")
    a.usage(60_500, "3 7 10000, 7 3 500")
    a.usage(71_000, "0 10 0, 0 10 0")
    yield w

    why = "With a limit of 0, remaining cannot rise. A fixed window still ends."
    w, a = start("limit-of-zero", why, "5/minute; sliding 5/minute")
    a.check(0, 2)
    a.view("0/minute; sliding 0/minute").usage(1000, "2 0 59000, 2 0 0")
    w.limiter("0/day in UTC+1; bucket 0 + 1/s").usage(1000, "0 0 82799000, 0 0 0")
    yield w

    w, a = start("most-used", "used stops at 2^32 - 1.", "5/minute; sliding 5/minute; bucket 5 + 1/s")
    a.charge(0, MAX_U32)
    a.charge(0, MAX_U32)
    a.usage(0, f"{MAX_U32} 0 60000, {MAX_U32} 0 60000, {MAX_U32} 0 {(2 * MAX_U32 - 4) * 1000}")
    yield w


def keys() -> Iterator[World]:
    why = "An unknown key has used nothing. Only a fixed window has a reset then."
    w, a = start("unknown-key", why, "5/minute; 5/week; sliding 5/minute; bucket 5/s")
    a.usage(0, f"0 5 60000, 0 5 {4 * DAY_MS}, 0 5 0, 0 5 0")
    yield w

    w, a = start("blocked", "A blocked key shows its state at the end of the block.", "5/minute; sliding 5/10s")
    a.check(0, 2)
    a.block(1000, 4000)
    a.usage(2000, "2 3 58000 blocked, 2 3 8000 blocked")
    a.block(2000, 68_000)
    a.usage(3000, "0 5 117000 blocked, 0 5 0 blocked")
    a.usage(70_000, "0 5 50000, 0 5 0")
    yield w

    w, a = start("old-time", "usage does not move a key's clock, and does not look behind it.", "5/minute")
    a.check(61_000, 2)
    a.usage(59_000, "2 3 61000")
    a.usage(120_000, "0 5 60000")
    a.check(62_000, 1, "A 2 at 62000")
    yield w

    why = "usage adds no key, counts in no stats and starts no sweep. It works on a full table."
    w, a = start("full-table", why, "5/minute", max_identities=1)
    a.check(0, 1)
    a.usage(1000, "0 5 59000", key="b")
    a.usage(600_000, "0 5 60000", key="b")
    a.len(1)
    a.stats("1 0 0 0")
    yield w

    w, a = start("largest-time", "The time has its usual range.", "5/month")
    a.usage(MAX_NOW_MS)
    a.usage(MAX_NOW_MS + 1, "E now_ms")
    yield w
