from collections.abc import Iterator

from policy import MAX_BLOCK_MS
from quotas.case import World, sealed, start

NAME = "tables"
PROBES = "Debt and blocks in full tables, sweeps, stats and saved limiters."


def cases() -> Iterator[World]:
    yield from rows()
    yield from saved_limiters()


def rows() -> Iterator[World]:
    why = "Nothing is stored for a new key on a full table, and a blocked key keeps its row."
    w, a = start("full-table", why, "5/minute", max_identities=1, lockout_ms=1000)
    a.block(0, 90_000, "D 90000 blocked")
    a.view("9/minute").charge(0, 7, "S 90000 limit 9", key="b")
    a.block(0, 5, "S 90000", key="b")
    a.settle(0, a.check(0, 1, "S 90000", key="b"), 3, 0, key="b")
    a.len(1)
    a.charge(90_000, 1, "A 4", key="b")
    yield w

    why = "After permits came back, a full table is swept again within a second."
    w, a = start("settle-makes-room", why, "5/minute", max_identities=1)
    held = a.check(0, 2, "A 3")
    a.check(0, 1, "S 60000", key="b")
    a.settle(0, held, 2, 0)
    a.check(0, 1, "S 60000", key="b")
    a.settle(0, held, 0, -2)
    a.check(0, 1, "S 1000", key="b")
    a.check(1000, 1, "A 4", key="b")
    yield w

    why = "`remaining` starts a due sweep even under a limit of 0, where the answer does not depend on the table."
    w, a = start("remaining-of-nothing-sweeps", why, "5/minute")
    a.check(0, 1, "A 4")
    a.view("0/minute").remaining(600_000, 0, key="b")
    a.len(0)
    yield w

    why = "A row stays until its debt is paid and its block is over. Charges and blocks start due sweeps."
    w, a = start("sweeps", why, "bucket 10 + 1/s")
    a.charge(0, 25, "A 0")
    a.block(0, 30_000, "D 30000 blocked", key="b")
    a.sweep(24_999, 0)
    a.sweep(25_000, 1)
    a.sweep(29_999, 0)
    a.charge(30_000, 1, "A 9")
    a.len(1)
    a.block(40_000, 1, "D 1 blocked", key="c")
    a.len(1)
    yield w

    why = "A block that a sweep has passed is over for old times too, with or without a row."
    w, a = start("sweep-passes-a-block", why, "5/minute")
    a.check(0, 1, "A 4")
    a.block(0, 1000, "D 1000 blocked")
    a.block(0, 1000, "D 1000 blocked", key="b")
    a.sweep(2000, 1)
    a.check(500, 1, "A 3 at 2000")
    a.check(500, 1, "A 4 at 2000", key="b")
    yield w

    why = "A lockout that would end before the sweep time blocks nothing, and the refusal says so."
    w, a = start("sweep-passes-a-lockout", why, "5/minute", lockout_ms=1000)
    a.check(0, 3, "A 2")
    a.sweep(2000, 0)
    a.check(1000, 3, "D 59000 remaining 2")
    a.check(1001, 3, "D 58999 remaining 0 blocked")
    yield w

    why = "Checks count, also those of views and of check_all. Charges, blocks and peeks do not."
    w, a = start("stats", why, "2/minute", lockout_ms=1000)
    a.settle(0, a.charge(0, 1), 2, 1)
    a.block(0, 5, key="b")
    w.check_all(0, [(a, "c", 1), (a, "d", 3)], "1: X 2")
    a.stats("0 0 0 0")
    a.view("9/minute").check(0, 1, "A 6")
    w.check_all(0, [(a, "c", 1), (a, "a", 1), (a, "b", 1)], "1: D 60000 blocked")
    a.view("7/minute").stats("2 1 0 0")
    yield w


def saved_limiters() -> Iterator[World]:
    why = "A view saves the policies of its limiter, also if the use is above their limit."
    w, a = start("bytes-above-the-limit", why, "5/s")
    view = a.view("9/s")
    held = view.check(3, 6, "A 3")
    view.save("03 01 01 05 e807  01  00 01 61  03 00  06")
    view.restore(3, a.model.save(), "1 0")
    a.settle(3, held, 5, -1)
    a.view("1/s").save("03 01 01 05 e807  01  00 01 61  03 00  05")
    yield w

    why = "A key has a byte of flags, and a bucket its missing units. Versions 1 and 2 restore to the same state."
    w, a = start("bytes-of-a-block", why, "bucket 5 + 1/10ms; sliding 5/s")
    head = "02  02 05 01 0a  03 05 e807  01  00 01 61"
    a.check(0, 2, "A 3")
    a.block(0, 4, "D 4 blocked")
    a.save(f"03 {head}  04 01  10  01 00 02")
    a.check(4, 1, "A 2")
    a.save(f"03 {head}  04 00  1a  02 00 02 04 01")
    a.charge(4, 9, "A 0")
    a.save(f"03 {head}  04 00  74  02 00 02 04 0a")
    for version, stored, state in (
        ("02", "04 01  10  01 00 02", "04 01  10  01 00 02"),
        ("01", "04  18  02 00 02 04 01", "04 00  1a  02 00 02 04 01"),
        ("02", "04 00  74  02 00 02 04 0a", "04 00  74  02 00 02 04 0a"),
    ):
        a.restore(4, sealed(f"{version} {head}  {stored}"), "1 0")
        a.save(f"03 {head}  {state}")
    yield w

    why = "Debt and blocks are restored. A block also outlasts a change of the policy."
    w, a = start("restore-debt-and-blocks", why, "bucket 10 + 1/s")
    a.charge(0, 25)
    a.block(0, 90_000, key="b")
    a.check(0, 4, key="c")
    same, other = w.limiter("bucket 10 + 1/s"), w.limiter("3/minute")
    same.restore(1000, a.model.save(), "3 0")
    same.check(1000, 1, "D 15000")
    same.check(1000, 1, "D 89000 blocked", key="b")
    same.check(1000, 1, "A 6", key="c")
    other.restore(1000, a.model.save(), "1 1")
    other.check(1000, 1, "D 89000 blocked", key="b")
    same.restore(90_000, a.model.save(), "0 0")
    yield w

    why = "The times of a blocked key are cut to 366 days from now, those of others to now."
    w, a = start("restore-a-block-far-ahead", why, "sliding 5/s")
    a.block(2 * MAX_BLOCK_MS, 10)
    a.charge(2 * MAX_BLOCK_MS, 3)
    a.charge(2 * MAX_BLOCK_MS, 9, key="b")
    a.restore(7, a.model.save(), "2 0")
    a.check(7, 2, f"D {MAX_BLOCK_MS} blocked")
    a.check(7, 3, f"D {MAX_BLOCK_MS + 1000} blocked")
    a.check(7, 1, "D 1000", key="b")
    yield w

    why = "Unknown flags and numbers above the largest are damage."
    w, a = start("bounds-of-version-2", why, "5/s; bucket 5 + 1/s; sliding 5/s")
    for policy, largest, beyond in (
        ("01 05 e807", "01 01", "02 01"),
        ("01 05 e807", "00 ffffffff0f", "00 8080808010"),
        ("02 05 01 e807", "00 8080808080808008", "00 8180808080808008"),
        ("03 05 e807", "00 02 01 feffffff0f 01 01", "00 02 01 feffffff0f 01 02"),
    ):
        a.restore(3, sealed(f"02 01 {policy}  01  00 01 61  03 {largest}"), "1 2")
        a.restore(3, sealed(f"02 01 {policy}  01  00 01 61  03 {beyond}"), "E damaged")
        a.peek(3, 1)
    yield w
