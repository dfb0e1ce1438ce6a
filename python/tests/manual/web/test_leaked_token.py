"""Follows the runbook's steps for a leaked token, against real middleware."""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import manual
from conftest import Redis
from flask import Flask
from interfaces import call

from ratelimit.web import RateLimit, by_header

SECTION = manual.page("docs/guides/production.md").section("Block a leaked token")


def test_the_digest_that_show_prints_blocks_the_client(own_redis: Redis, tmp_path: Path) -> None:
    def cli(command: str) -> str:
        environment = {**os.environ, "RATELIMIT_STORE": own_redis.url}
        arguments = [sys.executable, "-m", *shlex.split(command)]
        return subprocess.check_output(arguments, env=environment, cwd=tmp_path, text=True)

    def status(token: bytes) -> int:
        return call(app, lines=[("authorization", b"Bearer " + token)]).status

    key = by_header("Authorization")
    limit = RateLimit("sliding 9/day", name="api", store=own_redis.url, key=key, deadline_ms=60_000)
    app = Flask("app")
    app.route("/")(limit.flask(lambda: ""))
    assert status(b"TOKEN") == 200
    shown = cli(SECTION.inline("ratelimit key show"))
    assert "1 used" in shown
    (digest,) = re.findall(r"\b[0-9a-f]{64}\b", shown)
    cli(SECTION.inline("ratelimit key block").replace("DIGEST", digest))
    assert [status(b"TOKEN"), status(b"other")] == [429, 200]
