"""`ratelimit key` reaches the counts of a running service."""

import json
import socket
import subprocess
import sys
import uuid
from pathlib import Path

import pytest

import ratelimit

LIMIT = "sliding 5/hour"
on_linux = pytest.mark.skipif(sys.platform != "linux", reason="folders need Linux")


def key(*words, store, name, status=0, warns=False):
    command = [sys.executable, "-m", "ratelimit", "key", *words, "--store", store, "--name", name, "--limit", LIMIT]
    done = subprocess.run(command, capture_output=True, text=True, cwd=Path(__file__).parent)
    assert done.returncode == status, done.stderr
    return done.stderr if status or warns else done.stdout


@pytest.mark.parametrize("kind", ["redis", pytest.param("folder", marks=on_linux)])
def test_a_key_is_shown_blocked_and_reset(kind, request, tmp_path):
    store = request.getfixturevalue("redis").url if kind == "redis" else tmp_path.as_uri()
    where = {"store": store, "name": uuid.uuid4().hex}
    service = ratelimit.shared(LIMIT, refusal_memory_ms=0, **where)
    service.check("ada", cost=2)
    service.check(("ada", "/login"), cost=5)
    assert key("show", "ada", **where).splitlines() == [
        f"ada in {where['name']}: not blocked",
        "  sliding 5/hour: 2 used",
        "  if it has no plan (--with-limits): 3 of 5 left",
    ]
    assert "0 of 5 left, the next call passes in 59 min" in key("show", "ada", "/login", **where)
    assert "48 of 50 left" in key("show", "ada", "--with-limits", "sliding 50/hour", **where)
    assert "write 2001:db8:1:2::/64" in key("block", "2001:db8:1:2::9", warns=True, **where)
    blocked = json.loads(key("block", "ada", "--for", "15m", "--json", **where))
    assert (blocked["blocked"], blocked["remaining"], blocked["retry_after_ms"]) == (True, 0, 900_000)
    assert service.check("ada").blocked
    assert key("reset", "ada", **where).endswith(
        ": reset\n  sliding 5/hour: erased 2 used\n  lifted a block; the numbers above are those at its end\n"
    )
    assert "not stored" in key("reset", "ada", **where)
    assert service.remaining("ada") == 5


@on_linux
def test_a_wrong_name_creates_no_file(tmp_path):
    assert "as the service does" in key("block", "ada", store=tmp_path.as_uri(), name="typo", status=2)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("verb", ["show", "reset", "block"])
def test_a_store_that_fails_is_an_error(verb):
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        error = key(verb, "ada", store=f"redis://:hidden@127.0.0.1:{unused.getsockname()[1]}", name="api", status=1)
    assert "refused" in error
    assert "hidden" not in error


def test_wrong_arguments_say_what_to_write():
    advice = "write redis://, postgres:// or file://" if sys.platform == "linux" else "write redis:// or postgres://\n"
    assert advice in key("show", "ada", store="memory://", name="api", status=2)
    assert "such as 30s" in key("block", "ada", "--for", "15", store="memory://", name="api", status=2)
