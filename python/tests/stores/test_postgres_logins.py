"""The limit while PostgreSQL or its pooler delays or rejects logins."""

import os
import platform
import shutil
import socket
import subprocess
import sys

import pytest
from conftest import PATIENCE_S
from test_postgres import LIMIT, as_app, counted, limiter, running, timing_out

import ratelimit

pytestmark = [pytest.mark.postgres, pytest.mark.skipif(sys.platform == "win32", reason="the test server needs Unix")]
REJECTED = "password authentication failed"


def console(server, pooler_url, command):
    words = [server.psql()[0], "-XqAt", "-c", command, pooler_url.replace("/postgres", "/pgbouncer")]
    return subprocess.run(words, capture_output=True, text=True, check=True, timeout=PATIENCE_S).stdout


@pytest.mark.parametrize("sslmode", ["prefer", "disable"])
def test_a_paused_pooler_that_looks_up_passwords_keeps_the_limit_and_its_client_slots(sslmode):
    with running() as server, server.pooler("auth_user = test") as pooler:
        as_app(server)
        server.sql("ALTER ROLE app SUPERUSER")
        url = f"{pooler.replace('test:', 'app:')}?sslmode={sslmode}"
        urls = url, f"{url}&application_name=fresh"
        connected, fresh = map(timing_out, urls)
        connected.ready(PATIENCE_S)
        console(server, pooler, "PAUSE")
        for limits in connected, fresh:
            assert (counted(limits), limits.stats().failed) == (["local"] * 3, 0)
        # The stalled connection, and one login each.
        assert console(server, pooler, "SHOW CLIENTS").count("|waiting") == 3
        console(server, pooler, "RESUME")
        for limits in map(limiter, urls):
            limits.ready(PATIENCE_S)
            assert counted(limits, "bob") == ["store"] * 3


def test_the_fallback_decides_while_the_password_is_rejected():
    with running() as server:
        url = as_app(server).replace("hunter2", "next")
        limits, strict = limiter(url), ratelimit.shared(LIMIT, name="strict", store=url, on_store_error="deny")
        for key in "ada", "bob":
            assert counted(limits, key) == ["local"] * 3
        assert counted(strict) == []
        server.sql("ALTER ROLE app SUPERUSER PASSWORD 'next'")
        limits.ready(PATIENCE_S)
        assert counted(limits, "eve") == ["store"] * 3
        assert counted(limiter(url.replace("/postgres", "/missing"))) == ["nobody"] * 6


# Gives every name two addresses.
RESOLVER = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    return real("127.0.0.2", service, hints, found) || real("127.0.0.1", service, hints, &(*found)->ai_next);
}"""
PATIENT_CHECK = """import ratelimit, sys
print(ratelimit.shared("5/hour", name="api", store=sys.argv[1], deadline_ms=3_600_000).check("ada").decided_by)"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="NOT RUN: replacing glibc's resolver needs Linux")
@pytest.mark.skipif(not shutil.which("cc"), reason="NOT RUN: there is no C compiler")
def test_an_attempt_stops_at_the_first_address_of_a_name_that_rejects_it(tmp_path):
    resolver = tmp_path / "resolver.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", resolver], input=RESOLVER, text=True, check=True)
    # The other address never answers, so an attempt that went on would wait for the whole deadline.
    with running() as server, socket.create_server(("127.0.0.2", server.port)):
        words = [sys.executable, "-I", "-c", PATIENT_CHECK, f"postgres://test:wrong@db.test:{server.port}/postgres"]
        environment = {**os.environ, "LD_PRELOAD": str(resolver)}
        assert subprocess.check_output(words, env=environment, text=True, timeout=PATIENCE_S) == "local\n"
        assert server.log().count(REJECTED) == 1


def test_each_login_reads_the_password_file(tmp_path, monkeypatch):
    monkeypatch.setenv("PGPASSWORD", "unused")
    token = tmp_path / "token"
    with running() as server:
        server.sql("CREATE ROLE app LOGIN SUPERUSER")
        token.touch()
        url = f"postgres://app@127.0.0.1:{server.port}/postgres?password_file={token}"
        limits = limiter(url)
        for password, left in [("first", 2), ("se&cond=%", 1)]:
            token.write_text(f"{password}\r\nignored")
            server.sql(f"ALTER ROLE app PASSWORD '{password}'")
            limits.ready(PATIENCE_S)
            assert limits.check("ada").remaining == left
            server.sql("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'app'")
        assert f'{REJECTED} for user "app"' not in server.log()
        token.unlink()
        with pytest.raises(ConnectionError, match="as password_file, which cannot be read"):
            limits.ready(0)
