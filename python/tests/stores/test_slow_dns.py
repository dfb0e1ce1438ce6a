"""Redis and PostgreSQL behind a name whose lookups are slow, or hang."""

import asyncio
import os
import platform
import shutil
import socket
import subprocess
import sys
import textwrap
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from conftest import PATIENCE_S, eventually
from disturb import stopped
from interpreter import NO_FORK_WARNING
from redis import Redis as Client

pytestmark = [
    pytest.mark.postgres,
    pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="NOT RUN: replacing glibc's resolver needs Linux"),
    pytest.mark.skipif(not shutil.which("cc"), reason="NOT RUN: there is no C compiler"),
]

# A lookup returns the address in ./dns as of its start, after the milliseconds that follow it. It asks no name server,
# and appends the name to ./lookups. A program can also set the wall clock ahead.
RESOLVER = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int ahead_s;
int clock_gettime(clockid_t clock, struct timespec *now) {
    int status = syscall(SYS_clock_gettime, clock, now);
    if (clock == CLOCK_REALTIME) now->tv_sec += ahead_s;
    return status;
}
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    char address[16];
    int delay_ms;
    FILE *file = fopen("dns", "r");
    if (fscanf(file, "%15s %d", address, &delay_ms) != 2) return EAI_AGAIN;
    fclose(file);
    file = fopen("lookups", "a");
    fputs(name, file);
    fclose(file);
    poll(NULL, 0, delay_ms);
    if (*address == '-') return EAI_NONAME;
    return real(address, service, hints, found);
}"""
FOR_EVER = -1
UNKNOWN = "-"
SERVICE = """
import os, pathlib, sys, time, ratelimit
limiter = ratelimit.shared("1000/day", name="dns", store=sys.argv[1], deadline_ms=1000)

def connect():
    while limiter.check(os.getpid()).degraded:
        time.sleep(0.05)
"""


class Network:
    def __init__(self, directory):
        self.directory = directory
        self.lookups = directory / "lookups"
        command = ["cc", "-shared", "-fPIC", "-xc", "-", "-o", "resolver.so"]
        subprocess.run(command, input=RESOLVER, text=True, check=True, cwd=directory)

    def resolve_to(self, address, delay_ms):
        (self.directory / "dns").write_text(f"{address} {delay_ms}")

    @contextmanager
    def start(self, *arguments, stderr=None):
        environment = {**os.environ, "LD_PRELOAD": str(self.directory / "resolver.so")}
        words = [sys.executable, "-I", NO_FORK_WARNING, *arguments]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": stderr, "text": True}
        with subprocess.Popen(words, cwd=self.directory, env=environment, **pipes) as process:
            try:
                yield process
            finally:
                process.kill()

    def run(self, *arguments, stderr=None):
        with self.start(*arguments, stderr=stderr) as process:
            return process.communicate(timeout=PATIENCE_S)[0], process.returncode


@pytest.fixture
def network(tmp_path):
    return Network(tmp_path)


@pytest.fixture(params=["own_redis", "postgres"])
def server(request):
    return request.getfixturevalue(request.param)


def named(server):
    return server.url.replace("127.0.0.1", "store.test")


def test_services_and_the_cli_connect_if_a_lookup_takes_longer_than_an_attempt(network, redis, postgres):
    commands = []
    for url in (named(redis), named(postgres)):
        network.resolve_to("127.0.0.1", 0)
        assert network.run("-c", SERVICE + "connect()", url)[1] == 0
        commands += [
            ("-c", SERVICE + "connect()", url),
            ("-m", "ratelimit", "doctor", url),
            ("-m", "ratelimit", "key", "show", "ada", "--name", "dns", "--store", url),
        ]
    network.resolve_to("127.0.0.1", 10_200)
    with ThreadPoolExecutor(len(commands)) as pool:
        results = list(pool.map(lambda command: network.run(*command), commands))
    assert [status for _, status in results] == [0] * len(commands), results


def test_a_hung_lookup_holds_up_neither_its_process_nor_a_child(network, server):
    program = """
        assert limiter.check("ada").degraded
        pathlib.Path("dns").write_text("127.0.0.1 0")
        child = os.fork()
        connect()
        if child:
            print(os.wait()[1])
    """
    network.resolve_to("127.0.0.1", FOR_EVER)
    assert network.run("-c", SERVICE + textwrap.dedent(program), named(server)) == ("0\n", 0)


def test_a_reconnect_does_not_reuse_the_result_of_a_slow_lookup(network, server):
    program = "connect(); print(flush=True)\nwhile True: connect(); time.sleep(0.05)"
    network.resolve_to("127.0.0.1", 1_000)
    # The old server goes on working, so a process that reconnected to it would stay there.
    with (
        socket.create_server(("127.0.0.2", server.port)) as successor,
        network.start("-c", SERVICE + program, named(server)) as process,
    ):
        process.stdout.readline()
        expect_failover(network, server, successor)


def test_a_reconnect_does_not_reuse_the_lookup_of_a_replacement_that_was_not_needed(network, server):
    # Redis pings a connection that has been idle for 30 seconds, and PostgreSQL watches each batch.
    program = """
        import ctypes
        connect()
        print(flush=True)
        input()
        ctypes.c_int.in_dll(ctypes.CDLL(None), "ahead_s").value = 31 if sys.argv[1].startswith("redis") else 0
        connect()
        time.sleep(1.2)
        print(flush=True)
        while True:
            connect()
            time.sleep(0.05)
    """
    network.resolve_to("127.0.0.1", 0)
    with (
        socket.create_server(("127.0.0.2", server.port)) as successor,
        network.start("-c", SERVICE + textwrap.dedent(program), named(server)) as process,
    ):
        process.stdout.readline()
        network.resolve_to("127.0.0.1", 1_000)
        with stopped(server.process.pid):
            network.lookups.unlink()
            print(file=process.stdin, flush=True)
            asyncio.run(eventually(network.lookups.exists))
        process.stdout.readline()
        expect_failover(network, server, successor)


def test_clear_does_not_wait_for_dns(network, server):
    network.resolve_to("127.0.0.1", FOR_EVER)
    output, _ = network.run("-c", SERVICE + "limiter.clear()", named(server), stderr=subprocess.STDOUT)
    assert "no answer after" in output


def test_key_show_reports_a_failed_lookup_without_waiting_for_another(network, redis):
    network.resolve_to(UNKNOWN, 0)
    command = ["key", "show", "ada", "--name", "dns", "--store", named(redis)]
    output, _ = network.run("-m", "ratelimit", *command, stderr=subprocess.STDOUT)
    assert "failed to lookup address information" in output
    assert network.lookups.read_text() == "store.test"


def expect_failover(network, server, successor):
    """Moves the name to the successor, and waits until the service has reconnected there."""
    network.resolve_to("127.0.0.2", 1_000)
    disconnect_clients(server)
    successor.settimeout(PATIENCE_S)
    successor.accept()[0].close()


def disconnect_clients(server):
    if server.url.startswith("redis"):
        with Client.from_url(server.url) as client:
            client.client_kill_filter(_type="normal")
    else:
        server.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE client_addr IS NOT NULL")
