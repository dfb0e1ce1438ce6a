"""The rows of the table about keys and proxies."""

from hashlib import sha256

from row import Row, Step
from shorthands import JSON, hourly, once, unlimited

FIRST_CLIENT, SECOND_CLIENT = ["x-forwarded-for: 203.0.113.1"], ["x-forwarded-for: 203.0.113.2"]


def credential(name: str, header: str, value: str) -> Row:
    """Only a block on the digest of the value's bytes can deny its first request. A line is sent as Latin-1."""
    digest = sha256(value.encode("latin-1")).hexdigest()
    return Row(
        name,
        [hourly(1, key=header, limiter=name, blocked=digest, on_missing_key="allow")],
        [Step(429, [f"{header}: {value}"]), *once(f"{header}: {value}d"), unlimited(f"{header}:"), unlimited()],
    )


def spelled(name: str, header: str, usual: str, same: list[str], other: list[str]) -> Row:
    """A block on the digest of the usual spelling denies the values in `same`. Those in `other` have a key each."""
    digest = sha256(usual.encode()).hexdigest()
    denied = [Step(429, [f"{header}: {value}"]) for value in [usual, *same]]
    allowed = [Step(200, [f"{header}: {value}"]) for value in other]
    return Row(name, [hourly(1, key=header, limiter=name, blocked=digest)], [*denied, *allowed])


KEYS = [
    Row(
        "untrusted-proxy",
        [hourly(1)],
        [Step(200, ["x-forwarded-for: 203.0.113.1"]), Step(429, ["x-forwarded-for: 203.0.113.2"]), Step(429)],
        warnings=["untrusted_forwarding_field"],
    ),
    Row(
        "trusted-proxy",
        [hourly(1, key="proxy")],
        [
            Step(200, ["x-forwarded-for: 192.0.2.1, 203.0.113.9"]),
            Step(429, ["x-forwarded-for: 192.0.2.2, 203.0.113.9"]),
            Step(429, ["x-forwarded-for: 192.0.2.3", "x-forwarded-for: 203.0.113.9"]),
            Step(429, ["x-forwarded-for: ::ffff:203.0.113.9"]),
            Step(200, ["x-forwarded-for: 2001:db8:1:2::1"]),
            Step(429, ["x-forwarded-for: 2001:db8:1:2::2"]),
            Step(200, ["x-forwarded-for: 2001:db8:1:3::1"]),
            # Both have the proxy's own address.
            Step(200, ["x-forwarded-for: nonsense"]),
            Step(429),
        ],
    ),
    Row(
        "proxy-sets-real-ip",
        [hourly(1, key="proxy")],
        [Step(200, ["x-real-ip: 203.0.113.1"]), Step(429, ["x-real-ip: 203.0.113.2"]), Step(429)],
        warnings=["missing_forwarding_field"],
    ),
    Row(
        "proxy-sets-forwarded",
        [hourly(1)],
        [Step(200, ["forwarded: for=203.0.113.1;by=127.0.0.1"]), Step(429)],
        warnings=["missing_forwarding_field"],
    ),
    Row("proxy-sets-both", [hourly(1, key="proxy")], once("x-forwarded-for: 203.0.113.1", "x-real-ip: 203.0.113.1")),
    Row(
        "proxies-inherited",
        [hourly(9, name="site", key="proxy"), hourly(9, name="user", key="host"), hourly(1, name="login")],
        [
            *once(*FIRST_CLIENT),
            Step(200, SECOND_CLIENT, but={"needs_key": 429}),
            Step(429, ["x-forwarded-for: 192.0.2.1, 203.0.113.2"]),
        ],
        warnings=None,
    ),
    Row(
        "proxies-inherited-past-skip",
        [hourly(9, name="site", key="proxy", skip="function"), hourly(1, name="past-skip")],
        [*once(*FIRST_CLIENT, "x-skip: 1"), Step(200, [*SECOND_CLIENT, "x-skip: 1"], but={"needs_key": 429})],
        warnings=None,
    ),
    Row(
        "proxies-inherited-by-own-key",
        [hourly(9, name="site", key="proxy"), hourly(1, name="by-ip", key="ip")],
        [*once(*FIRST_CLIENT), Step(200, SECOND_CLIENT, but={"own_key_is_final": 429})],
        warnings=None,
    ),
    Row(
        "proxies-beside-zero-proxies",
        [hourly(9, name="site", key="proxy"), hourly(1, name="by-peer", key="peer")],
        [Step(200, FIRST_CLIENT), Step(429, SECOND_CLIENT)],
        warnings=None,
    ),
    Row(
        "proxies-beside-own-key",
        [hourly(9, name="site", key="proxy"), hourly(1, name="by-host", key="host")],
        [Step(200, FIRST_CLIENT), Step(429, SECOND_CLIENT)],
    ),
    Row(
        "proxies-of-dry-run",
        [hourly(9, name="site", key="proxy", dry_run=True), hourly(1, name="past-dry-run")],
        [Step(200, FIRST_CLIENT), Step(429, SECOND_CLIENT)],
        warnings=None,
    ),
    Row("header", [hourly(1, key="header")], [*once("x-key: a"), Step(429, ["X-KEY:  a\t"]), *once("x-key: A")]),
    Row(
        "header-twice",
        [hourly(1, key="header")],
        [
            Step(200, ["x-key: a"]),
            Step(429, ["x-key: a", "x-key: 1"], but={"joins_lines": 200}),
            Step(429, ["x-key:", "x-key: a", "x-key: 2"], but={"joins_lines": 200}),
            *once("x-key: a, 3"),
        ],
    ),
    credential("digest-authorization", "Authorization", "Bearer abc"),
    credential("digest-proxy-authorization", "PROXY-AUTHORIZATION", "Bearer abc"),
    credential("digest-cookie", "cookie", "session=abc"),
    credential("digest-not-ascii", "Authorization", "Bearer \xc3\xa9"),
    spelled(
        "digest-bearer-spellings",
        "Authorization",
        "Bearer aBc",
        same=["bearer aBc", "BEARER aBc", "Bearer   aBc", "bEaReR\taBc", "Bearer \t aBc"],
        other=["Bearer abc", "BeareraBc", "bearers aBc", "Bearer", "bearer"],
    ),
    # Unicode folds the long s, in UTF-8 here, to an s.
    spelled("digest-basic-spellings", "PROXY-AUTHORIZATION", "Basic YQ==", ["bASIC  YQ=="], ["Ba\xc5\xbfic YQ=="]),
    spelled("digest-other-scheme", "Authorization", "token a  b", ["token \t a  b"], ["Token a  b", "token a b"]),
    spelled("digest-cookie-spaces", "cookie", "bearer=a;  b=c", [], ["bearer=a; b=c", "Bearer=a;  b=c"]),
    Row("host", [hourly(1, key="host")], [*once("host: localhost"), *once("host: 127.0.0.1")]),
    Row("function", [hourly(1, key="function")], [*once("x-user: ada"), *once("x-user: bob")]),
    Row("list", [hourly(1, key="list")], [*once("x-key: a", "x-user: bc"), *once("x-key: ab", "x-user: c")]),
    Row("key-throws", [hourly(1, key="throws")], [Step(500), Step(500)]),
    Row(
        "missing-allowed",
        [hourly(1, key="list", on_missing_key="allow")],
        [unlimited("x-key: a"), unlimited("x-user: ada"), *once("x-key: a", "x-user: ada")],
    ),
    Row(
        "missing-denied",
        [hourly(1, key="list", on_missing_key="deny", on_denied="status")],
        [
            Step(403, ["x-key: a"], fields={}, content_type=JSON),
            Step(403, ["x-key:", "x-user: ada"]),
            Step(200, ["x-key: a", "x-user: ada"]),
        ],
    ),
    Row("missing-header", [hourly(1, key="header")], [unlimited(), unlimited("x-key:")], warnings=["missing_key"]),
    Row("missing-result", [hourly(1, key="function")], [unlimited(), unlimited()], warnings=["missing_key"]),
]
