from collections.abc import Iterator

from quotas.case import World, start

NAME = "worked"
PROBES = "Plans, true costs, blocks and several limiters, as programs use them."


def cases() -> Iterator[World]:
    yield from plans()
    yield from true_costs()
    yield from blocks()
    yield from several_limiters()


def plans() -> Iterator[World]:
    why = "A view judges the same count by another limit."
    w, a = start("higher-plan", why, "10/minute")
    a.check(0, 10, "A 0")
    a.view("100/minute").check(1000, 1, "A 89 limit 100")
    a.check(2000, 1, "D 58000 limit 10")
    yield w

    why = "Under a lower limit a key waits until enough entries are out."
    w, a = start("lower-plan", why, "sliding 10/minute")
    a.check(0, 4, "A 6")
    a.check(10_000, 3, "A 3")
    a.check(20_000, 2, "A 1")
    a.view("sliding 3/minute").check(30_000, 1, "D 40000 reset 40000")
    a.view("sliding 3/minute").check(30_000, 4, "X 3")
    yield w


def true_costs() -> Iterator[World]:
    why = "What was estimated too high comes back."
    w, a = start("settle-lower", why, "1000/minute")
    a.settle(5000, a.check(0, 800), 300, -500)
    a.check(5000, 1, "A 699")
    yield w

    why = "Nothing comes back from a window that is over."
    w, a = start("settle-lower-too-late", why, "1000/minute")
    a.settle(60_000, a.check(0, 800), 300, 0)
    a.check(60_000, 1, "A 999")
    yield w

    why = "What was estimated too low counts at the time of the settlement."
    w, a = start("settle-higher-later", why, "1000/minute")
    a.settle(60_000, a.check(0, 800), 900, 100)
    a.check(60_000, 1, "A 899")
    yield w

    why = "Use above the limit is kept, so two corrections cancel out."
    w, a = start("settle-both-ways", why, "1000/minute")
    first, second = a.check(0, 500), a.check(0, 500)
    a.settle(1000, first, 900, 400)
    a.settle(2000, second, 100, -400)
    a.check(2000, 1, "D 58000")
    yield w

    why = "A window forgets use above its limit when it ends."
    w, a = start("window-forgets-debt", why, "1000/minute")
    a.charge(0, 5000, "A 0")
    a.check(59_999, 1, "D 1")
    a.check(60_000, 1, "A 999")
    yield w

    why = "The rest of a cost is an entry of its own."
    w, a = start("settle-higher-in-a-log", why, "sliding 1000/minute")
    a.settle(10_000, a.check(0, 600), 1500, 900)
    a.check(10_000, 100, "D 50000")
    a.check(10_000, 101, "D 60000")
    yield w

    why = "A bucket pays its debt before it allows again."
    w, a = start("bucket-carries-debt", why, "bucket 10 + 1/s")
    a.charge(0, 25, "A 0 reset 16000")
    a.check(0, 1, "D 16000")
    a.check(16_000, 1, "A 0")
    yield w

    why = "A settlement does not subtract the refill since the decision."
    w, a = start("settle-in-a-fast-bucket", why, "bucket 60000/minute")
    first = a.check(0, 4000)
    a.check(0, 56_000, "A 0")
    a.settle(10_000, first, 500, -3500)
    a.check(10_000, 1, "A 13499")
    yield w

    why = "What an old decision gives back can pass on top of the capacity."
    w, a = start("extra-burst", why, "bucket 10 + 1/s")
    first = a.check(0, 10)
    a.check(10_000, 10, "A 0")
    a.settle(10_000, first, 0, -10)
    a.check(10_000, 10, "A 0")
    yield w


def blocks() -> Iterator[World]:
    why = "A block keeps the counts, and a shorter one does not end it."
    w, a = start("block", why, "5/minute")
    a.check(0, 3, "A 2")
    a.block(1000, 10_000, "D 10000 remaining 0 reset 10000 at 11000 blocked")
    a.block(2000, 1000, "D 9000 blocked")
    a.check(2000, 3, "D 58000 blocked")
    a.check(10_999, 1, "D 1 blocked")
    a.check(11_000, 1, "A 1")
    yield w

    why = "A charge in a block counts at its end."
    w, a = start("resume-without-a-burst", why, "bucket 10 + 1/s")
    a.block(0, 30_000, "D 30000 blocked")
    a.charge(0, 9, "A 0 reset 30000 at 30000 blocked")
    a.check(30_000, 1, "A 0")
    a.check(30_000, 1, "D 1000")
    yield w

    why = "The first denied check starts a block, and later ones do not extend it."
    w, a = start("lockout", why, "sliding 5/minute", lockout_ms=900_000)
    a.check(0, 5, "A 0")
    a.check(1000, 1, "D 900000 blocked")
    a.check(500_000, 1, "D 401000 blocked")
    a.check(901_000, 1, "A 4")
    yield w


def several_limiters() -> Iterator[World]:
    why = "A refused check_all takes nothing, and answers with the longest wait."
    w, a = start("all-or-nothing", why, "10/minute")
    b = w.limiter("1000/hour")
    b.check(0, 900, "A 100")
    parts = [(a, "a", 1), (b, "a", 200)]
    w.check_all(1000, parts, "1: D 3599000")
    a.check(1000, 10, "A 0")
    w.check_all(2000, parts, "1: D 3598000")
    w.check_all(3_600_000, parts, "A 9, A 800")
    yield w
