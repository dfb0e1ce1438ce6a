"""A key source in a string is not the request's key, so formatting one warns."""

import pytest
from interfaces import INTERFACES, Request, warns

from ratelimit.web import Limits, RateLimit, by_header, by_ip


@pytest.mark.parametrize("to_text", [str, "{}".format, "%s".__mod__])
def test_formatting_warns_once_and_keeps_the_text(to_text, caplog):
    with warns(caplog, "wrong_result", "wrong_result"):
        for source in (by_ip, by_ip(), by_ip(trusted_proxies=1)):
            assert to_text(source) == object.__repr__(source)
            assert to_text(by_header("x-key")) == "the header x-key"
    assert "by_ip(request)" in caplog.messages[0]
    assert 'request.headers.get("x-key")' in caplog.messages[1]


@pytest.mark.parametrize("options", [{}, {"key": by_header("x-key")}, {"key": [by_ip, by_header("x-key")]}])
def test_repr_and_ordinary_keys_log_nothing(options, caplog):
    with warns(caplog):
        limits = [RateLimit("9/day", **options), Limits(store="memory://", **options).limit("9/day", name="keys")]
        repr([by_ip, options, limits])
        INTERFACES["wsgi"](limits, Request(lines=[("x-key", b"ada")]))
