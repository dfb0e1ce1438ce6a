from collections.abc import Iterator

from periods import utc_ms
from quotas.case import World, sealed, start
from saved import number

NAME = "saved-codes"
PROBES = "Saved limiters of version 3, whose windows can be the codes of calendars and steps."

MONTH = 2**48 + 3 * 2**24 + 48
BY_SECOND = 2**49 + 2**40
FIXED, BUCKET, SLIDING = "01 05", "02 05 01", "03 05"


def leb128(value: int) -> str:
    return number(value).hex()


def cases() -> Iterator[World]:
    yield from restored()
    yield damaged()


def restored() -> Iterator[World]:
    why = "A code takes the place of the window's length."
    w, a = start("bytes", why, "5/month from day 31 in UTC-12:00; sliding 5/2s by second; bucket 5 + 1/s")
    policies = f"03 03  {FIXED} {leb128(MONTH + 30 * 2**16 - 48)}  {SLIDING} {leb128(BY_SECOND + 2000)}  {BUCKET} e807"
    a.save(f"{policies}  00")
    a.check(1001, 2)
    a.save(f"{policies}  01  00 01 61  e907 00  02  01 e807 02  d00f")
    yield w

    w, a = start("no-code", "These strings have no code, only a length.", "5/day in UTC; sliding 5/week")
    a.save(f"03 02  {FIXED} {leb128(86_400_000)}  {SLIDING} {leb128(604_800_000)}  00")
    yield w

    w, a = start("month", "A count survives until its period ends, and only in the same calendar.", "5/month")
    february, march = utc_ms("2027-02-01"), utc_ms("2027-03-01")
    a.check(february, 5)
    data = a.model.save()
    for other in ("5/31d", "5/month from day 2", "5/month in UTC+1"):
        w.limiter(other).restore(february, data, "0 1")
    a.restore(march - 1, data, "1 0")
    a.check(march - 1, 1, "D 1")
    a.restore(march, data, "0 0")
    yield w

    why = "Entries that are ahead of the time of the restore move to the start of its step."
    w, a = start("steps-ahead", why, "sliding 5/3s by second")
    for now_ms in (1500, 2100, 3500, 4500):
        a.check(now_ms, 1)
    a.restore(2700, a.model.save(), "1 0")
    a.save(f"03 01  {SLIDING} {leb128(BY_SECOND + 3000)}  01  00 01 61  {leb128(2700)} 00  02 e807 01 e807 03")
    a.check(2700, 5, "D 3300")
    yield w


def damaged() -> World:
    why = "A code needs version 3 and its own algorithm, and a stepped log has only times that start a step."
    w, a = start("damaged", why, "sliding 5/2s by second")
    day, week, year = MONTH - 2 * 2**24, MONTH - 2**24, MONTH + 2**24
    calendars = (2**48, year + 2**24, MONTH + 57, MONTH + 256, MONTH + 31 * 2**16, week + 7 * 2**16, year + 2**16)
    steps = (2**49 + 2000, 2**49 + 5 * 2**40 + 2000, BY_SECOND + 1000, BY_SECOND + 2500, BY_SECOND + 367 * 86_400_000)
    for version, policy, window in (
        *((version, FIXED, MONTH) for version in (1, 2)),
        (2, SLIDING, BY_SECOND + 2000),
        *((3, FIXED, code) for code in (*calendars, day, day + 2**16 + 1, BY_SECOND + 2000)),
        *((3, SLIDING, code) for code in (*steps, MONTH)),
        (3, BUCKET, MONTH),
    ):
        a.restore(0, sealed(f"{version:02} 01  {policy} {leb128(window)}  00"), "E damaged")
    row = f"03 01  {SLIDING} {leb128(BY_SECOND + 2000)}  01  00 01 61  e907 00"
    a.restore(1001, sealed(f"{row}  01 e907 01"), "E damaged")
    a.restore(1001, sealed(f"{row}  01 e807 01"), "1 0")
    return w
