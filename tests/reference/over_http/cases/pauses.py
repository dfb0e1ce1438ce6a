from over_http.case import pause_case

NAME = "responses"
PROBES = "How long a response asks its client to pause."

NOW_S = 1_700_000_000
NOW = "Tue, 14 Nov 2023 22:13:20 GMT"
HOUR = 3_600_000
YEAR = 366 * 24 * HOUR


def group(name, why, *rows, **options):
    """Each row is a status, the headers, and the pause."""
    for number, (status, *lines, says) in enumerate(rows, 1):
        yield pause_case(f"{name}-{number}", why, status, lines, says, **{"now_ms": NOW_S * 1000, **options})


def cases():
    yield from retry_after()
    yield from unix_times()
    yield from dates()
    yield from quotas()
    yield from unlimited()
    yield from reset_dates()
    yield from timestamps()
    yield from durations()
    yield from buckets()
    yield from backoff()
    yield from github()
    yield from cached()
    yield from group("plain", "Only a 429 pauses without a header.", (429, 1000), (200, 0), (403, 0), (503, 0))
    why = "A pause is never longer than max_pause_ms."
    yield from group("longest", why, (429, "Retry-After: 999999", HOUR), (429, "Retry-After: " + "9" * 40, HOUR))
    yield from group("short", why, (429, 300), (200, 'RateLimit: "a";r=0;t=5', 300), max_pause_ms=300)
    yield from group("never", why, (429, "Retry-After: 5", 0), max_pause_ms=0)
    why = "A pause is never longer than a block can be."
    yield from group("year", why, (429, "Retry-After: 99999999", YEAR), max_pause_ms=2 * YEAR)


def retry_after():
    why = "Retry-After counts with the statuses 403, 429, 503 and 529."
    yield from group("status", why, *((status, "Retry-After: 7", 7000) for status in (403, 429, 503, 529)))
    yield from group("other-status", why, *((status, "Retry-After: 7", 0) for status in (200, 202, 301, 500)))
    why = "Seconds can have a fraction, which is rounded up to a millisecond."
    seconds = {"1.5": 1500, "0": 0, "007": 7000, "0.0001": 1, "2.000": 2000, " 3\t": 3000, f"1.{'0' * 30}1": 1001}
    yield from group("seconds", why, *((429, f"Retry-After: {text}", ms) for text, ms in seconds.items()))
    why = "An unreadable value is ignored."
    wrong = ["nan", "inf", "-5", "+5", "1e3", "5s", ".5", "5.", "1.2.3", "", "0x10", "5 5", "\uff15"]
    yield from group("unreadable", why, *((429, f"Retry-After: {text}", 1000) for text in wrong))
    yield from group(
        "first",
        "The first readable wait counts: retry-after-ms, then the first Retry-After, then a quota.",
        (429, "Retry-After: 2", "retry-after-ms: 1250.5", 1251),
        (429, "retry-after-ms: soon", "RETRY-AFTER: 2", 2000),
        (200, "retry-after-ms: 20", 0),
        (429, "Retry-After: 2", "Retry-After: 9", 2000),
        (429, "Retry-After: 2, 9", 2000),
        (429, 'RateLimit: "a";r=0;t=60', "Retry-After: 2", 2000),
        (429, 'RateLimit: "a";r=0;t=60', "Retry-After: 0", 0),
        (429, 'RateLimit: "a";r=0;t=60', "Retry-After: soon", 60_000),
    )


def unix_times():
    def rows(status, pauses):
        return ((status, f"Retry-After: {number}", ms) for number, ms in pauses.items())

    why = "Retry-After is Unix seconds from 10^9, as at Moneybird, and Unix milliseconds from 10^12, as at Apple."
    coming = {NOW_S + 30: 30_000, f"{NOW_S + 2}.5": 2500, NOW_S * 1000 + 30_000: 30_000, NOW_S * 1000 + 1: 1}
    coming |= {10**9 - 1: HOUR, 10**12 - 1: HOUR}
    yield from group("unix", why, *rows(429, coming), *rows(503, {NOW_S + 30: 30_000}), *rows(200, {NOW_S + 30: 0}))
    past = [10**9, NOW_S - 1, NOW_S, 10**12, NOW_S * 1000]
    yield from group(
        "unix-past",
        "A Unix time that is not in the future is ignored, so the later rules decide.",
        *rows(429, dict.fromkeys(past, 4000)),
        *rows(503, {NOW_S - 1: 0}),
        (429, f"Retry-After: {NOW_S - 1}", 'RateLimit: "a";r=0;t=60', 60_000),
        backoff_ms=4000,
    )
    yield from group(
        "unix-server-clock",
        "A Unix time counts from the response's Date.",
        (429, f"Date: {NOW}", f"Retry-After: {NOW_S + 30}", 30_000),
        (429, f"Date: {NOW}", f"Retry-After: {NOW_S * 1000 + 30_000}", 30_000),
        now_ms=(NOW_S + 500) * 1000,
    )


def dates():
    why = "A date has one of the three forms of RFC 9110."
    forms = ["Tue, 14 Nov 2023 22:13:50 GMT", "Tuesday, 14-Nov-23 22:13:50 GMT", "Tue Nov 14 22:13:50 2023"]
    forms += ["Tue, 14 Nov 2023 22:13:50 UTC", f"{forms[0]}, {NOW}"]
    yield from group("date", why, *((503, f"Retry-After: {text}", 30_000) for text in forms))
    why = "A date in the past asks for no pause."
    past = [NOW, "Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994", "Mon, 01 Jan 1900 00:00:00 GMT"]
    yield from group("past", why, *((429, f"Retry-After: {text}", 0) for text in past))
    why = "A date that does not exist, or is in another zone, is ignored."
    days = ["31 Nov 2023", "29 Feb 2100", "00 Dec 2023", "14 Foo 2024", "14 Nov 20245", "14 Nov 202", "01 Jan 0000"]
    times = ["24:00:00 GMT", "23:60:00 GMT", "23:00:61 GMT", "23:00 GMT", "23:00:00 CET", "23:00:00"]
    wrong = [f"{day} 23:00:00 GMT" for day in days] + [f"14 Nov 2023 {time}" for time in times]
    yield from group("no-date", why, *((429, f"Retry-After: Tue, {text}", 1000) for text in wrong))
    yield from group(
        "server-clock",
        "Absolute times count from the response's Date, so the client's clock may be wrong.",
        (429, "Date: Wed, 28 Feb 2024 23:59:59 GMT", "Retry-After: Thu, 29 Feb 2024 00:00:09 GMT", 10_000),
        (429, "Date: Sun, 28 Feb 2100 23:59:59 GMT", "Retry-After: Mon, 01 Mar 2100 00:00:09 GMT", 10_000),
        (429, "Date: Sun, 31 Dec 2000 23:59:60 GMT", "Retry-After: Mon, 01 Jan 2001 00:00:09 GMT", 9000),
        (200, f"Date: {NOW}", "X-RateLimit-Remaining: 0", f"X-RateLimit-Reset: {NOW_S + 40}", 40_000),
        (429, "Date: today", f"Retry-After: {NOW}", 500_000),
        now_ms=(NOW_S - 500) * 1000,
    )


def quotas():
    yield from group(
        "items",
        "The longest reset of the RateLimit items with nothing left counts.",
        (200, 'RateLimit: "a";r=5;t=90, "b";a=0;w=17', 17_000),
        (200, 'RateLimit: "a";r=0;t=5, "b";r=0;t=30, "c";r=0;t=9', 30_000),
        (200, 'RateLimit: "a";r=0;t=5', 'ratelimit: "b"; t=30; r=0; pk=:YQ==:', 30_000),
        (200, 'RateLimit: "a";a=0;w=8;r=0;t=8', 8000),
        (200, "RateLimit: default;r=0;t=8", 8000),
        (200, 'RateLimit: "a";r=1;t=90', 0),
        (200, 'RateLimit: "a";r=0, "b";t=90', 0),
        (200, 'RateLimit: "a";r=;t=90', 0),
        (429, 'RateLimit: "a";r=0;t=-4', 1000),
        (200, 'RateLimit-Policy: "a";r=0;w=60', 0),
    )
    yield from group(
        "draft-7",
        "In draft 7, the items of RateLimit are the numbers of one quota.",
        (200, "RateLimit: limit=100, remaining=0, reset=50", 50_000),
        (429, "RateLimit: reset=50;x=1", "RateLimit: remaining=0", 50_000),
        (200, "RateLimit: limit=100, remaining=1, reset=50", 0),
        (200, "RateLimit: limit=100, remaining=0, reset=1", 0),
        (200, 'RateLimit: "a";remaining=0;reset=50', 0),
        (200, "RateLimit: r=0, t=50", 0),
    )
    yield from group(
        "quoted",
        "Separators in a quoted name are part of the name.",
        (200, 'RateLimit: "a;r=0;t=50;";r=5', 0),
        (200, 'RateLimit: "a";r=0;pk="x,y";t=5', 5000),
        (200, 'RateLimit: "a\\";r=0;t=50;";r=5', 0),
        (200, 'RateLimit: "a\\\\";r=0;t=5', 5000),
        (200, 'RateLimit: "a;r=0;t=5', 0),
    )
    yield from group(
        "rounded",
        "Servers round waits up, so up to a second is ignored unless the status is 403 or 429.",
        (200, 'RateLimit: "a";r=0;t=1', 0),
        (503, "RateLimit-Remaining: 0", "RateLimit-Reset: 1", 0),
        (200, "RateLimit-Remaining: 0", "RateLimit-Reset: 1.001", 1001),
    )
    for status in (403, 429):
        yield from group(
            f"about-to-reset-{status}",
            "A denial whose exhausted quota resets within a second pauses for a second.",
            (status, 'RateLimit: "a";r=0;t=0', 1000),
            (status, 'RateLimit: "a";r=0;t=1', 1000),
            (status, "RateLimit-Remaining: 0", "RateLimit-Reset: 0.25", 1000),
            (status, "RateLimit-Remaining: 0", "RateLimit-Reset: 1.001", 1001),
            (status, "X-RateLimit-Remaining: 0", f"X-RateLimit-Reset: {NOW_S - 5}", 1000),
            (status, *openai("requests", 0, "20ms", 500), 1000),
        )
    yield from group("forbidden", "A 403 with permits left is no denial.", (403, 'RateLimit: "a";r=1;t=1', 0))
    why = "A reset is seconds from now, Unix seconds from 10^9, and Unix milliseconds from 10^12."
    resets = {20: 20_000, 10**9 - 1: HOUR, 10**9: 0, NOW_S + 20: 20_000, f"{NOW_S + 2}.5": 2500}
    resets |= {10**12 - 1: HOUR, 10**12: 0, NOW_S * 1000 + 2500: 2500, "9" * 30: HOUR, "soon": 0}
    rows = [(200, "X-RateLimit-Remaining: 0", f"X-RateLimit-Reset: {reset}", ms) for reset, ms in resets.items()]
    yield from group("reset", why, *rows)
    yield from group(
        "pairs",
        "A reset counts only if its own quota has nothing remaining.",
        (200, "X-RateLimit-Remaining: 1", "X-RateLimit-Reset: 20", 0),
        (403, "X-RateLimit-Remaining: 0.0", "X-RateLimit-Reset: 20", 20_000),
        (200, "X-RateLimit-Reset: 20", 0),
        (200, "X-Rate-Limit-Remaining: 0", f"X-Rate-Limit-Reset: {NOW_S + 840}", 840_000),
        (200, "RateLimit-Remaining: 0", "X-RateLimit-Reset: 20", 0),
        (200, "X-RateLimit-Remaining: 0, 900", "X-RateLimit-Reset: 5, 3000", 5000),
        (200, "RateLimit-Remaining: 0", "RateLimit-Reset: 20", 'RateLimit: "a";r=0;t=9', 20_000),
    )


def windows(limit, remaining, reset, prefix="X-RateLimit"):
    return [f"{prefix}-Limit: {limit}", f"{prefix}-Remaining: {remaining}", f"{prefix}-Reset: {reset}"]


def unlimited():
    yield from group(
        "unlimited",
        "Among several windows, one with a limit of 0 has no quota, as at Brave Search.",
        (200, *windows("50, 0", "49, 0", "1, 1500000"), 0),
        (429, *windows("50, 0", "0, 0", "1, 1500000"), 1000),
        (429, *windows("50, 0", "49, 0", "1, 1500000"), 4000),
        (200, *windows("0, 50", "0, 0", "900, 20", "RateLimit"), 20_000),
        (200, *windows(50, 49, 1, "X-Rate-Limit"), *windows(0, 0, 900, "X-Rate-Limit"), 0),
        backoff_ms=4000,
    )
    yield from group(
        "unlimited-alone",
        "Unless the status is 403 or 429, a lone limit of 0 or -1 means no quota too, as at Tyk.",
        (200, *windows(0, 0, NOW_S + 900), 0),
        (200, *windows(-1, 0, NOW_S + 900), 0),
        (404, *windows(-1, 0, 900, "RateLimit"), 0),
        (503, *windows(0, 0, 900, "X-Rate-Limit"), 0),
        (200, *windows(-1, 0, 900), *windows(60, 0, 20, "RateLimit"), 20_000),
        (403, *windows(0, 0, 900), 900_000),
        (429, *windows(-1, 0, 900), 900_000),
        (200, *windows(1, 0, 900), 900_000),
        (200, *windows(-10, 0, 900), 900_000),
    )
    why = "Among several windows, a limit of -1 is like one of 0."
    yield from group("unlimited-negative", why, (429, *windows("50, -1", "0, 0", "20, 900"), 20_000))
    yield from group(
        "limited",
        "A window counts if it is the only one, or if its limit is not known to be 0.",
        (429, *windows(0, 0, 900), 900_000),
        (429, *windows("0, 0;w=900", 0, 900, "RateLimit"), 900_000),
        (200, *windows("1, 15000", "0, 0", "1, 900"), 900_000),
        (200, *windows("50", "49, 0", "1, 900"), 900_000),
        (200, *windows("50, none", "49, 0", "1, 900"), 900_000),
    )


def reset_dates():
    soon, later = "Tue, 14 Nov 2023 22:13:50 GMT", "Tue, 14 Nov 2023 22:14:50 GMT"
    forms = [soon, "Tuesday, 14-Nov-23 22:13:50 GMT", "Tue Nov 14 22:13:50 2023"]
    yield from group(
        "reset-date",
        "A reset can be an HTTP date, whose comma does not separate windows.",
        *((200, *windows(60, 0, text), 30_000) for text in forms),
        (200, *windows(60, 1, soon), 0),
        (200, *windows(60, 0, later), f"Date: {soon}", 60_000),
        (200, *windows("5, 60", "0, 1", f"{soon}, {later}"), 30_000),
        (200, *windows("5, 60", "1, 0", f"{soon}, {later}"), 90_000),
        (200, *windows(5, 1, soon), *windows(60, 0, later), 90_000),
        (429, *windows(60, 0, NOW), 1000),
        (429, *windows(60, 0, "Tue, 31 Nov 2023 22:13:50 GMT"), 4000),
        backoff_ms=4000,
    )


def timestamps():
    def rows(resets):
        return ((429, "X-RateLimit-Remaining: 0", f"X-RateLimit-Reset: {text}", ms) for text, ms in resets.items())

    why = "A reset can be an RFC 3339 timestamp, in any zone. A fraction is rounded up."
    right = {"14T22:13:50Z": 30_000, "14t22:13:50z": 30_000, "14 22:13:50.0001Z": 30_001, "14T22:13:60Z": 40_000}
    right |= {"15T03:43:50+05:30": 30_000, "14T14:13:50.25-08:00": 30_250, "14T22:13:19Z": 1000}
    right = {f"2023-11-{text}": ms for text, ms in right.items()} | {"0001-01-01T00:00:00+23:59": 1000}
    # The back-off tells an ignored timestamp from one in the past.
    yield from group("timestamp", why, *rows(right), backoff_ms=4000)
    why = "A timestamp that does not exist, or has no zone, is ignored."
    days = ["2023-11-31", "2023-13-01", "2024-00-01", "2024-1-01", "0000-01-01"]
    times = ["23:00:00", "23:00Z", "24:00:00Z", "23:00:61Z", "23:00:001Z", "23:00:00.Z", "23:00:00-24:00"]
    times += ["23:00:00-00:60", "23:00:00-0100"]
    wrong = [f"{day}T23:00:00Z" for day in days] + [f"2023-11-14T{time}" for time in times]
    yield from group("no-timestamp", why, *rows(dict.fromkeys(wrong, 4000)), backoff_ms=4000)


def openai(unit, remaining, reset, limit=None):
    numbers = {"limit": limit, "remaining": remaining, "reset": reset}
    return [f"x-ratelimit-{name}-{unit}: {value}" for name, value in numbers.items() if value is not None]


def anthropic(unit, remaining, reset, limit):
    numbers = {"limit": limit, "remaining": remaining, "reset": f"2023-11-14T{reset}Z"}
    return [f"anthropic-ratelimit-{unit}-{name}: {value}" for name, value in numbers.items()]


def durations():
    why = "A reset can be a duration. Without its limit, a bucket may hold a single permit, so the whole reset counts."
    right = {"6m0s": 360_000, "20ms": 20, "1s": 1000, "1m30.5s": 90_500, "0.5h": HOUR // 2, "0s": 0, "12": 12_000}
    right |= {"0h1m2s3ms": 62_003, "1.5ms": 2, f"{'9' * 30}h{'9' * 30}h": HOUR}
    yield from group("duration", why, *((200, *openai("tokens", 0, text), ms) for text, ms in right.items()))
    why = "An unreadable duration is ignored."
    wrong = ["s", "1m30", "-1s", "5 s", "5S", "5sec", "1d", ""]
    window = 'RateLimit: "a";r=0;t=7'
    yield from group("no-duration", why, *((200, *openai("requests", 0, text), window, 7000) for text in wrong))


def buckets():
    yield from group(
        "share",
        "A bucket refills for a tenth of its reset, from 1 to 6 s, or for one permit, but not beyond its reset.",
        (200, *openai("requests", 0, "30.001s", 500), 3001),
        (200, *openai("requests", 0, "2s", 500), 1000),
        (200, *openai("requests", 0, "20ms", 500), 20),
        (200, *openai("tokens", 0, "6m0s", 150_000), 6000),
        (200, *openai("requests", 0, "1m0s", 7), 8572),
        (200, *openai("requests", 0, "24h", 1000), 86_400),
        (200, *openai("requests", 0, "1m0s", 0), 60_000),
        (429, *openai("requests", 0, "1m0s", 500), 6000),
        (500, *openai("project-tokens", 0, "30s", 60_000), 3000),
    )
    yield from group(
        "exhausted",
        "A bucket is exhausted without a request, or with less than a hundredth of its tokens.",
        (200, *openai("requests", 1, "1m0s", 500), 0),
        (200, *openai("tokens", 299, "59.4s", 30_000), 5940),
        (200, *openai("tokens", 300, "59.4s", 30_000), 0),
        (200, *openai("tokens", 300, "59.4s", 30_001), 5940),
        (200, *openai("tokens", 1, "1m0s"), 0),
        (429, *openai("tokens", -1, "0", -1), 1000),
    )
    why = "Anthropic's buckets are full at a timestamp."
    units = ["requests", "tokens", "input-tokens", "output-tokens"]
    rows = [(200, *anthropic(unit, 0, "22:14:10", 4000), 5000) for unit in units]
    rows += [(200, *anthropic(unit, 9, "22:14:10", 4000), 0 if unit == "requests" else 5000) for unit in units]
    yield from group("anthropic", why, *rows)
    yield from group(
        "bucket-order",
        "The exhausted bucket with the longest pause counts, after Retry-After and before a window.",
        (200, *openai("requests", 0, "20s", 60), *openai("tokens", 149_984, "6m0s", 150_000), 2000),
        (200, *openai("requests", 0, "1m0s", 3), *openai("tokens", 0, "6m0s", 150_000), 20_000),
        (429, *openai("requests", 0, "1m0s", 500), "retry-after-ms: 120", 120),
        (200, *openai("requests", 0, "20s", 60), 'RateLimit: "a";r=0;t=60', 2000),
    )


def backoff():
    yield from group(
        "backoff",
        "A 429 pauses for at least the client's back-off, unless it states a wait or the reset of a window.",
        (429, 4000),
        (429, "X-RateLimit-Remaining: 4000", "X-RateLimit-Reset: 3000", 4000),
        (429, *openai("requests", 0, "20ms", 500), 4000),
        (429, *openai("requests", 0, "1m0s", 500), 6000),
        (429, "Retry-After: 2", 2000),
        (429, 'RateLimit: "a";r=0;t=2', 2000),
        (200, *openai("requests", 0, "20s", 500), 2000),
        (503, 0),
        backoff_ms=4000,
    )
    why = "The back-off is between a second and a minute."
    yield from group("least-backoff", why, (429, 1000), backoff_ms=0)
    yield from group("most-backoff", why, (429, 60_000), backoff_ms=64_000)


def github():
    mark = "X-GitHub-Request-Id: C0DE:1F2E:3D4C5B:6A7988:6553F100"
    reset = f"X-RateLimit-Reset: {NOW_S + 20}"
    yield from group(
        "github",
        "GitHub asks for a minute after a 429 that states no wait. Its 403 can also be a missing permission.",
        (429, mark, 60_000),
        (429, mark, "X-RateLimit-Remaining: 14", reset, 60_000),
        (429, mark, "X-RateLimit-Remaining: 0", reset, 20_000),
        (429, mark, "Retry-After: 7", 7000),
        (403, mark, "X-RateLimit-Remaining: 14", reset, 0),
        (200, mark, 0),
    )
    why = "GitHub asks for exponentially longer waits, so its minute doubles with the back-off, up to an hour."
    yield from group("github-backoff", why, (429, mark, 240_000), backoff_ms=4000)
    yield from group("github-most-backoff", why, (429, mark, HOUR), backoff_ms=64_000, max_pause_ms=YEAR)


def cached():
    window = 'RateLimit: "a";r=0;t=600'
    yield from group(
        "cached",
        "The quotas in a response from a cache are out of date. A 429 and a stated wait still count.",
        (200, "Age: 1", window, 0),
        (200, "Age: 3000", *openai("requests", 0, "1m0s", 500), 0),
        (200, "Age: 0", window, 600_000),
        (200, "Age: old", window, 600_000),
        (429, "Age: 30", window, 600_000),
        (503, "Age: 30", "Retry-After: 7", 7000),
    )
