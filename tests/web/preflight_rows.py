"""The rows of the table about CORS preflights."""

from row import Row, Step
from server import BODIES, BROKEN_STORE
from shorthands import LAST, WAIT, hourly, shown

PREFLIGHT = ["origin: https://example.com", "access-control-request-method: POST"]
TOLERATED_IN_PREFLIGHTS = [
    [],
    ["access-control-request-headers: authorization, content-type"],
    ["content-length: 0"],
    # Fastify itself rejects an empty Content-Type.
    ["cookie:", "authorization:"],
]
NOT_IN_PREFLIGHTS = [
    *([line, "content-type: text/plain"] for line in BODIES),
    ["content-type: text/plain"],
    ["cookie: session=1"],
    ["authorization: Bearer guess"],
    ["content-length: 0", "cookie: session=1"],
    ["cookie:", "cookie: session=1"],
    ["authorization:", "authorization: Bearer guess"],
    ["authorization: Bearer guess", "authorization:"],
]
CORS = "x-end: cors"
OUTER_METHODS = "x-outer: access-control-allow-methods: POST"
OUTER_HEADERS = "x-outer: access-control-allow-headers: content-type"


def counted(left: str, *lines: str, status: int = 200) -> Step:
    """A preflight that reaches the handler, with the `remaining` of its decisions."""
    return Step(status, [*PREFLIGHT, *lines], "OPTIONS", body=f"remaining={left}")


def free(*lines: str) -> Step:
    """A preflight that reaches the handler, and leaves no trace."""
    return Step(200, [*PREFLIGHT, *lines], "OPTIONS", fields={}, body="remaining=")


def stopped(*lines: str, fields: dict[str, str] | None = None) -> Step:
    """A preflight that gets the empty 200."""
    return Step(200, [*PREFLIGHT, *lines], "OPTIONS", fields=fields, body="", cache_control="no-store")


def browser(key: str) -> list[Step]:
    return [counted("0", CORS, f"x-key: {key}"), Step(200, [f"x-key: {key}"])]


def starts_no_lockout(place: str, **options: str) -> Row:
    """A lockout would make the wait a day."""
    name = f"preflight-starts-no-lockout-in-{place}"
    over = stopped(fields=shown((name, 1, 0)) | WAIT)
    return Row(name, [hourly(1, name=name, lockout_ms=86_400_000, **options)], [counted("0"), over, over, Step(200)])


PREFLIGHTS = [
    Row(
        "preflight-forged",
        [hourly(1)],
        [counted("0"), stopped(fields=LAST | WAIT), Step(200, PREFLIGHT), Step(429, PREFLIGHT[:1], "OPTIONS")],
    ),
    Row(
        "preflight-of-each-key",
        [hourly(1, key="list")],
        [
            counted("0", "x-key: a", "x-user: ada"),
            counted("0", "x-key: a", "x-user: bob"),
            stopped("x-key: a", "x-user: ada"),
        ],
    ),
    Row("preflight-without-on-denied", [hourly(1, on_denied="status")], [counted("0"), stopped()]),
    Row(
        "preflight-when-spent",
        [hourly(1)],
        [Step(200), *(counted("0", CORS, *lines) for lines in TOLERATED_IN_PREFLIGHTS), Step(429)],
    ),
    Row(
        "preflight-rejected",
        [hourly(2)],
        [
            counted("1", CORS, "x-status: 300", status=300),
            counted("0", CORS, "x-status: 403", status=403),
            stopped(CORS),
        ],
    ),
    Row(
        "preflight-refund-keeps-forged",
        [hourly(2)],
        [counted("1"), counted("0", CORS), counted("0", CORS), counted("0"), stopped()],
    ),
    Row("preflight-headers-outside", [hourly(1)], [counted("0", OUTER_HEADERS, CORS)] * 3),
    Row("preflight-methods-outside", [hourly(1)], [counted("0", OUTER_METHODS, "x-end: cors-headers")] * 3),
    Row(
        "preflight-answered-only-outside",
        [hourly(2)],
        [counted("1", OUTER_HEADERS), counted("0", OUTER_METHODS), stopped(OUTER_HEADERS, CORS)],
    ),
    Row(
        "preflight-nested",
        [hourly(3, name="outer"), hourly(1, name="route")],
        [
            *[counted("2,0", CORS)] * 2,
            counted("2,0"),
            *[stopped(fields=shown(("outer", 3, 2), ("route", 1, 0)) | WAIT)] * 2,
            Step(200, body="remaining=2,0"),
        ],
    ),
    Row(
        "preflight-banned",
        [hourly(5, key="header", limiter="preflight-banned", blocked="a")],
        [stopped("x-key: a"), stopped("x-key: a", CORS), counted("4", "x-key: b")],
    ),
    Row("preflight-limit-of-zero", [hourly(0)], [stopped()]),
    Row(
        "preflight-in-lockout",
        [hourly(1, lockout_ms=3_600_000)],
        [Step(200), Step(429), *[counted("0", CORS)] * 2, Step(429)],
    ),
    starts_no_lockout("limiter"),
    starts_no_lockout("store", store="memory://"),
    starts_no_lockout("fallback", store=BROKEN_STORE, on_store_error="local"),
    Row(
        "preflight-under-cap",
        [hourly(1, key="header", max_identities=10)],
        [step for key in "abcdefghij" for step in browser(key)],
    ),
    Row(
        "preflight-saturated",
        [hourly(2, key="header", max_identities=1)],
        [Step(200, ["x-key: a"]), free("x-key: a"), Step(200, ["x-key: a"])],
    ),
    Row("preflight-exceeds-plan", [hourly(1, plan="function")], [free("x-plan: sliding 0/hour")] * 2),
    Row(
        "preflight-store-down",
        [hourly(1, name="preflight-store-down", store=BROKEN_STORE, on_store_error="deny")],
        [stopped()],
    ),
    Row("preflight-dry-run", [hourly(1, dry_run=True)], [free(), free(), Step(200, body="remaining=0")]),
    Row("preflight-skipped", [hourly(1, skip="function")], [free("x-skip: 1")] * 2),
    Row("preflight-without-key", [hourly(1, key="header")], [free()] * 2),
    Row("preflight-without-needed-key", [hourly(1, key="header", on_missing_key="deny")], [free(), Step(403)]),
    Row("preflight-key-throws", [hourly(1, key="throws")], [free()] * 2),
    Row("preflight-plan-throws", [hourly(1, plan="function")], [free("x-plan: sliding 4/day")] * 2),
    Row(
        "preflight-with-body-or-credentials",
        [hourly(1)],
        [
            Step(200, [*PREFLIGHT, "content-type: application/json", "content-length: 2"], "OPTIONS", fields=LAST),
            *(Step(429, PREFLIGHT + lines, "OPTIONS") for lines in NOT_IN_PREFLIGHTS),
            *(Step(429, [*PREFLIGHT, line], "OPTIONS", but={"parses_first": 415}) for line in BODIES),
        ],
    ),
    Row(
        "preflight-with-empty-header",
        [hourly(1)],
        [
            Step(200, ["origin:", PREFLIGHT[1]], "OPTIONS", fields=LAST),
            Step(429, [PREFLIGHT[0], "access-control-request-method:"], "OPTIONS"),
        ],
    ),
    Row(
        "preflight-counts",
        [hourly(1, count_preflight=True)],
        [counted("0", CORS), Step(429, PREFLIGHT, "OPTIONS"), Step(429)],
    ),
]
