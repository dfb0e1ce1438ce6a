from collections.abc import Iterator

from periods import utc_ms
from policy import DAY_MS, MAX_NOW_MS
from quotas.case import World, start

NAME = "calendars"
PROBES = "Calendar windows: their boundaries, and each operation across one."

FEBRUARY = utc_ms("2027-02-01")
MARCH = utc_ms("2027-03-01")
# Name, period, a time in it, its start and its end. All times are in UTC.
PERIODS = (
    ("leap-february", "month", "2028-02-10", "2028-02-01", "2028-03-01"),
    ("february", "month", "2027-02-10", "2027-02-01", "2027-03-01"),
    ("february-2000", "month", "2000-02-29", "2000-02-01", "2000-03-01"),
    ("february-2100", "month", "2100-02-28", "2100-02-01", "2100-03-01"),
    ("december", "month", "2026-12-26", "2026-12-01", "2027-01-01"),
    ("day-31-after-february", "month from day 31", "2027-03-01", "2027-02-28", "2027-03-31"),
    ("day-31-into-april", "month from day 31", "2027-04-01", "2027-03-31", "2027-04-30"),
    ("day-30-in-a-leap-year", "month from day 30", "2028-02-28", "2028-01-30", "2028-02-29"),
    ("day-29-in-a-leap-year", "month from day 29", "2028-03-01", "2028-02-29", "2028-03-29"),
    ("day-29-in-2100", "month from day 29", "2100-02-01", "2100-01-29", "2100-02-28"),
    ("day-15-over-new-year", "month from day 15", "2027-01-14", "2026-12-15", "2027-01-15"),
    ("month-east", "month in UTC+14:00", "2027-02-28 12:00", "2027-02-28 10:00", "2027-03-31 10:00"),
    ("month-west", "month from day 31 in UTC-12:00", "2027-02-28 06:00", "2027-01-31 12:00", "2027-02-28 12:00"),
    ("week", "week", "2027-01-01", "2026-12-28", "2027-01-04"),
    ("week-from-sunday", "week from sunday in UTC-08:00", "2027-01-03", "2026-12-27 08:00", "2027-01-03 08:00"),
    ("day-east", "day in UTC+05:30", "2027-01-01 20:00", "2027-01-01 18:30", "2027-01-02 18:30"),
    ("day-west", "day in UTC-00:15", "2027-01-01", "2026-12-31 00:15", "2027-01-01 00:15"),
    ("leap-year", "year", "2028-12-31", "2028-01-01", "2029-01-01"),
    ("year-2100", "year in UTC+05:45", "2100-03-01", "2099-12-31 18:15", "2100-12-31 18:15"),
    ("february-2400", "month from day 30", "2400-02-01", "2400-01-30", "2400-02-29"),
)
# A period, and the end of the one that contains time 0.
FIRST_ENDS = (
    ("week", "1970-01-05"),
    ("week from thursday", "1970-01-08"),
    ("week from thursday in UTC-01:00", "1970-01-01 01:00"),
    ("day in UTC+14:00", "1970-01-01 10:00"),
    ("month", "1970-02-01"),
    ("month from day 31", "1970-01-31"),
    ("month from day 31 in UTC-12:00", "1970-01-31 12:00"),
    ("year in UTC-12:00", "1970-01-01 12:00"),
)


def cases() -> Iterator[World]:
    yield from boundaries()
    yield from ends_of_time()
    yield from operations()


def boundaries() -> Iterator[World]:
    for name, period, *times in PERIODS:
        inside, first, end = map(utc_ms, times)
        w, a = start(name, f"This period runs from {times[1]} to {times[2]} in UTC.", f"1/{period}")
        a.check(first - 1, 1, "A 0 reset 1")
        a.check(first, 1, f"A 0 reset {end - first}")
        a.check(inside, 1, f"D {end - inside}")
        a.check(end - 1, 1, "D 1")
        a.check(end, 1, "A 0")
        yield w


def ends_of_time() -> Iterator[World]:
    for index, (period, text) in enumerate(FIRST_ENDS, 1):
        w, a = start(f"time-0-{index}", "The first period can start before 1970.", f"2/{period}")
        end = utc_ms(text)
        first = a.check(0, 2, f"A 0 reset {end}")
        a.check(end - 1, 1, "D 1")
        a.refund(end - 1, first, 2)
        a.check(end - 1, 2, "A 0 reset 1")
        a.check(end, 1, "A 1")
        yield w

    why = "The calendar continues past the year 9999, and the last period ends after the largest time."
    for index, period in enumerate(("day in UTC-12:00", "week", "month from day 31 in UTC+14:00", "year"), 1):
        w, a = start(f"largest-time-{index}", why, f"1/{period}")
        for now_ms in (utc_ms("9999-12-31 23:59"), MAX_NOW_MS - 400 * DAY_MS, MAX_NOW_MS):
            a.check(now_ms, 1, "A 0")
        a.check(MAX_NOW_MS, 1)
        a.check(MAX_NOW_MS + 1, 1, "E now_ms")
        yield w


def operations() -> Iterator[World]:
    w, a = start("stack", "The month denies although the minute has room.", "100/minute; 10000/month")
    a.charge(utc_ms("2027-01-30 23:00"), 9990)
    a.check(FEBRUARY - 3_600_000, 10, "A 0 policy 1")
    a.check(FEBRUARY - 3_600_000, 1, "D 3600000 policy 1")
    a.peek(FEBRUARY, 1, "A 99 policy 0")
    a.remaining(FEBRUARY, 100)
    yield w

    w, a = start("refunds", "A refund or a lower cost counts only within its period.", "10/month")
    early, settled, late, too_late = (a.check(FEBRUARY, 2) for _ in range(4))
    a.refund(MARCH - 1, early, 2)
    a.settle(MARCH - 1, settled, 1, -1)
    a.remaining(MARCH - 1, 5)
    a.check(MARCH, 3, "A 7")
    a.refund(MARCH, late, 0)
    a.settle(MARCH, too_late, 0, 0)
    yield w

    w, a = start("charges", "Overuse ends with its period. A higher cost counts when it is settled.", "10/month")
    held = a.check(FEBRUARY, 1)
    a.charge(FEBRUARY, 25, "A 0")
    a.check(MARCH - 5, 1, "D 5")
    a.settle(MARCH, held, 4, 3)
    a.remaining(MARCH, 7)
    yield w

    w, a = start("blocks", "A block keeps the count, unless it ends in a later period.", "10/month")
    a.check(MARCH - 5000, 10, "A 0")
    a.block(MARCH - 5000, 1000, "D 5000 blocked")
    a.block(MARCH - 5000, 7000, "D 7000 blocked")
    a.check(MARCH, 1, "D 2000 blocked")
    a.check(MARCH + 2000, 1, "A 9")
    yield w

    w, a = start("views", "A new plan keeps the count. It must repeat the calendar.", "10/month from day 15 in UTC+1")
    a.check(FEBRUARY, 10, "A 0")
    a.view("50/month from day 15 in UTC+01:00").check(FEBRUARY, 1, "A 39 limit 50")
    for other in ("month in UTC+1", "month from day 15", "month from day 16 in UTC+1", "31d", "year in UTC+1"):
        a.refuses_view(f"50/{other}", "E malformed")
    yield w

    w, a = start("old-time", "A call with an older time counts in the period of the key's clock.", "2/month")
    a.check(MARCH, 1, "A 1")
    a.check(MARCH - 1, 1, f"A 0 at {MARCH} reset {31 * DAY_MS + 1}")
    yield w

    w, a = start("sweeps", "A key stays until its period ends.", "5/month", max_identities=1)
    a.check(FEBRUARY, 1, "A 4")
    a.check(FEBRUARY, 1, f"S {28 * DAY_MS}", key="b")
    a.sweep(MARCH - 1, 0)
    a.sweep(MARCH, 1)
    a.check(MARCH, 1, "A 4", key="b")
    yield w
