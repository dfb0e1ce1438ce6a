"""`Cluster.leave_all` is final, so each test calls it in a process of its own."""

import sys

import pytest
from interpreter import printed, said
from membership import assert_settles

from ratelimit import Cluster, shared


def test_without_a_cluster_it_returns_true_and_other_stores_keep_working() -> None:
    program = """
        from ratelimit import Cluster, shared
        limiter = shared("5/day", name="api", store="memory://")
        print(Cluster.leave_all(timeout=0), limiter.check("ada").degraded)
    """
    assert said(program) == "True False\n"


def test_a_wrong_timeout_is_rejected() -> None:
    with pytest.raises(ValueError, match="timeout is -1"):
        Cluster.leave_all(timeout=-1)


def test_it_leaves_every_cluster_that_was_opened_by_url() -> None:
    clusters = [Cluster.join([], listen="127.0.0.1:0") for _ in range(2)]
    limiters = [shared("sliding 5/day", name="api", store=cluster) for cluster in clusters]
    assert [limiter.check("ada").remaining for limiter in limiters] == [4, 4]
    program = f"""
        import os
        from membership import assert_settles
        from ratelimit import Cluster, shared
        for address in {[cluster.address for cluster in clusters]}:
            limiter = shared("sliding 5/day", name="api", store=f"cluster://{{address}}?listen=127.0.0.1:0")
            assert_settles(lambda: limiter.remaining("ada"), 4)
            limiter.check("ada")
        print(Cluster.leave_all(timeout=60), Cluster.leave_all(timeout=0), limiter.check("ada").degraded, flush=True)
        os._exit(0)
    """
    assert printed(program) == "True True True\n"
    for cluster, limiter in zip(clusters, limiters, strict=True):
        assert_settles(cluster.status, (cluster.address, True, [], []))
        assert limiter.remaining("ada") == 3
        assert cluster.leave(timeout=60)


WITH_PAUSED_PEER = """
import os, signal, subprocess, sys
from concurrent.futures import ThreadPoolExecutor
from membership import assert_settles, wait_for_peer
from ratelimit import Cluster
PEER = "import sys, ratelimit; c = ratelimit.Cluster.join([], listen='127.0.0.1:0'); print(c.address); sys.stdin.read()"
peer = subprocess.Popen([sys.executable, "-uc", PEER], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
cluster = Cluster.join([peer.stdout.readline().strip()], listen="127.0.0.1:0")
wait_for_peer(cluster)
peer.send_signal(signal.SIGSTOP)
os.waitpid(peer.pid, os.WUNTRACED)
"""
needs_signals = pytest.mark.skipif(sys.platform == "win32", reason="NOT RUN: pausing a process needs Unix")


@needs_signals
def test_a_second_call_waits_for_the_handover_and_does_not_end_it() -> None:
    program = """
first = ThreadPoolExecutor().submit(Cluster.leave_all, 60)
assert_settles(cluster.status, (None, False, [], []))
print(Cluster.leave_all(0.05), first.done())
peer.send_signal(signal.SIGCONT)
print(Cluster.leave_all(60), first.result())
"""
    log = said(WITH_PAUSED_PEER + program)
    assert log.startswith("False False\nTrue True\n")
    assert "no other process confirmed the counts of this one within 50 ms" in log


@needs_signals
def test_a_failed_handover_is_logged_before_the_call_returns() -> None:
    program = """
import logging, time
logging.getLogger("ratelimit").addFilter(lambda record: time.sleep(0.02) or True)
print(Cluster.leave_all(0.05), flush=True)
peer.kill()
os._exit(0)
"""
    log = said(WITH_PAUSED_PEER + program)
    assert log.startswith("False\n")
    assert "no other process confirmed the counts of this one within 50 ms" in log
