"""Plants the causes that docs/guides/troubleshooting.md lists, and runs the page's own commands against them."""

import os
import re
import shutil
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import manual
import pytest
from conftest import Redis
from flask import Flask
from interfaces import call
from redis import Redis as Client
from werkzeug.serving import make_server

import ratelimit
from ratelimit.web import RateLimit, by_ip

DOCS = manual.ROOT / "docs"
PAGE = manual.page("docs/guides/troubleshooting.md")
POLICY = "sliding 5/minute"


def run(command: str, shown: str, address: str) -> str:
    """Runs a command of the page with the address of the test's server, and returns its output."""
    assert shown in command
    script = 'ratelimit() { "$PYTHON" -m ratelimit "$@"; }\n' + command.replace(shown, address)
    # Without the rest of the environment, curl uses no proxy.
    environment = {"PATH": os.environ["PATH"], "PYTHON": sys.executable}
    done = subprocess.run(
        ["bash", "-c", script], cwd=DOCS, env=environment, capture_output=True, text=True, check=False
    )
    return done.stdout


def cli(subcommand: str, url: str) -> str:
    return run(PAGE.inline(f"ratelimit {subcommand}"), "STORE", url)


def curl(app: Flask, options: str = "") -> str:
    if not shutil.which("curl"):
        pytest.skip("NOT RUN: the commands of the troubleshooting page need curl")
    server = make_server("127.0.0.1", 0, app)
    thread = threading.Thread(target=server.serve_forever, args=[0.01])
    thread.start()
    try:
        return run(PAGE.block("sh"), "http://127.0.0.1:8000", f"{options} http://127.0.0.1:{server.port}")
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


def left(output: str) -> list[int]:
    return [int(number) for number in re.findall(r";a=(\d+)", output)]


def site(view: Callable[[], Any] = lambda: "results") -> Flask:
    app = Flask("site")
    app.add_url_rule("/search", "search", view)
    return app


def limited(**options: Any) -> Flask:
    if "store" not in options:
        options["clock"] = ratelimit.ManualClock()
    app = site()
    RateLimit(POLICY, name="search", **options).init_app(app)
    return app


@contextmanager
def dead_store() -> Iterator[str]:
    """Returns the URL of a port that this test holds and does not listen on."""
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield f"redis://127.0.0.1:{held.getsockname()[1]}"


def assert_quoted(text: str, output: str) -> None:
    assert text in PAGE.inlines(text)
    assert text in output


def test_a_limit_that_works_counts_down() -> None:
    output = curl(limited())
    assert output.startswith(PAGE.block("text").removesuffix("...\n"))
    assert left(output) == [4, 3, 2]


def test_explain_shows_the_worst_case() -> None:
    assert "10 within 2 ms" in run(PAGE.inline("ratelimit explain"), "5/minute", "5/minute")


@pytest.mark.parametrize(
    "options",
    [
        {"key": lambda: None},
        {"enabled": False},
        {"dry_run": True},
        {"methods": ["POST"]},
        {"skip": lambda request: request.remote_addr == "127.0.0.1"},
        {"fields": "off"},
    ],
)
def test_these_limits_send_no_headers(options: dict[str, Any]) -> None:
    app = limited(**options)
    served = []
    app.after_request(lambda response: (served.append(response.status_code), response)[1])
    assert (curl(app), served) == ("", [200] * 3)


def test_a_limiter_that_fails_open_leaves_only_the_policy(caplog: pytest.LogCaptureFixture) -> None:
    with dead_store() as url:
        assert curl(limited(store=url, on_store_error="allow")) == 'ratelimit-policy: "search";q=5;w=60\n' * 3
        assert_quoted("cannot be used, so calls are allowed", caplog.text)
        assert re.search(r"failed +connection", cli("doctor", url))


def test_the_local_fallback_counts_down(caplog: pytest.LogCaptureFixture) -> None:
    with dead_store() as url:
        assert left(curl(limited(store=url))) == [4, 3, 2]
    assert_quoted("so this process counts alone", caplog.text)


def test_a_limiter_that_fails_closed_denies_without_a_count(caplog: pytest.LogCaptureFixture) -> None:
    with dead_store() as url:
        answer = call(limited(store=url, on_store_error="deny"), "/search")
    headers = dict(answer.headers)
    assert (answer.status, headers["retry-after"], "ratelimit" in headers) == (429, "1", False)
    assert_quoted("so calls are denied", caplog.text)


def test_a_limiter_for_each_request_does_not_count_down() -> None:
    assert left(curl(site(lambda: RateLimit(POLICY).flask(lambda: "results")()))) == [4, 4, 4]


def test_a_client_chooses_its_key_only_if_too_many_proxies_are_trusted() -> None:
    forged = '-H "X-Forwarded-For: 203.0.113.$i"'
    assert left(curl(limited(key=by_ip(trusted_proxies=1)), forged)) == [4, 4, 4]
    assert left(curl(limited(), forged)) == [4, 3, 2]


def test_a_limit_that_is_passed_twice_counts_down_by_two() -> None:
    limit = RateLimit("sliding 9/minute")
    app = site(limit.flask(lambda: "results"))
    limit.init_app(app)
    assert left(curl(app)) == [8, 7, 6, 5, 4, 3]


def test_refunded_requests_do_not_count_down() -> None:
    assert left(curl(limited(refund_if=[200]))) == [4, 4, 4]


@pytest.mark.parametrize(("proxies", "keys"), [(1, {"10.0.0.2"}), (2, {"203.0.113.1", "203.0.113.2"})])
def test_the_listed_keys_show_an_undeclared_proxy(own_redis: Redis, proxies: int, keys: set[str]) -> None:
    app = limited(store=own_redis.url, key=by_ip(trusted_proxies=proxies))
    ratelimit.shared(POLICY, name="search", store=own_redis.url).ready(60)
    for client in (b"203.0.113.1", b"203.0.113.2"):
        assert call(app, "/search", peer="10.0.0.1", lines=[("x-forwarded-for", client + b", 10.0.0.2")]).status == 200
    assert set(re.findall(r"\d+\.0\.\d+\.\d+", cli("key list", own_redis.url))) == keys


def test_a_full_limiter_says_so(caplog: pytest.LogCaptureFixture) -> None:
    app = limited(max_identities=1)
    known, new, again = (call(app, "/search", peer=peer) for peer in ("192.0.2.1", "192.0.2.2", "192.0.2.1"))
    assert (known.status, new.status, again.status) == (200, 429, 200)
    assert ("x-ratelimit-saturated", "true") in new.headers
    assert_quoted("is full", caplog.text)


def test_a_changed_policy_string_is_listed_twice(own_redis: Redis) -> None:
    for policy in ("100/day", "200/day"):
        ratelimit.shared(policy, name="search", store=own_redis.url).ready(60)
    assert len(re.findall(r"fixed \d00/day +search", cli("limits", own_redis.url))) == 2


def test_doctor_reports_how_redis_can_lose_counters(own_redis: Redis) -> None:
    with Client.from_url(own_redis.url) as client:
        client.config_set("maxmemory", "100mb", "maxmemory-policy", "volatile-lru")
    report = cli("doctor", own_redis.url)
    assert re.search(r"failed +eviction", report)
    assert re.search(r"warning +persistence", report)


def test_a_reset_frees_a_forgotten_reservation(own_redis: Redis) -> None:
    jobs = ratelimit.Concurrency(1, name="jobs", store=own_redis.url, lease_ms=3_600_000)
    jobs.ready(60)
    assert jobs.reserve("ada", id="forgotten")
    assert jobs.release("ada", id="another")
    assert re.search(r"\b1\b", cli("key show", own_redis.url))
    assert jobs.in_flight("ada") == 1
    assert "ada in jobs: reset" in cli("key reset", own_redis.url)
    assert jobs.in_flight("ada") == 0
