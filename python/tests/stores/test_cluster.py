"""Connected processes share a limit without a server."""

import asyncio
import socket
import subprocess
import sys
import time
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from certificates import self_signed, signed_by
from interpreter import printed, said
from membership import assert_settles, wait_for_peer
from opentelemetry.sdk.metrics import MeterProvider
from opentelemetry.sdk.metrics.export import InMemoryMetricReader

import ratelimit
from ratelimit import Cluster, ClusterStatus
from ratelimit.metrics.opentelemetry import observe
from ratelimit.metrics.prometheus import LimiterCollector

PROGRAM = """
    import asyncio, sys
    import ratelimit
    from membership import wait_for_peer
    cluster = ratelimit.Cluster.join({addresses}, listen="127.0.0.1:0", secret="{secret}")
    wait_for_peer(cluster)
    limiter = ratelimit.shared("100/366d", name="all", store=cluster)
    print(sum(limiter.allow("ada") for _ in range(70)), asyncio.run(cluster.aleave(timeout=60)))
"""


def test_processes_together_take_exactly_the_limit() -> None:
    secret = "0123456789abcdef" * 4
    cluster = Cluster.join([], listen="127.0.0.1:0", secret=secret)
    limiter = ratelimit.shared("100/366d", name="all", store=cluster)
    assert limiter.check("ada").remaining == 99
    program = PROGRAM.format(addresses=[cluster.address], secret=secret)
    assert [printed(program), printed(program)] == ["70 True\n", "29 True\n"]
    assert limiter.remaining("ada") == 0
    assert repr(cluster) == f"Cluster(address='{cluster.address}')"
    assert cluster.leave()


def test_another_secret_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    first = Cluster.join([], listen="127.0.0.1:0", secret="a" * 32)
    second = Cluster.join([first.address], listen="127.0.0.1:0", secret="b" * 32)
    give_up = time.monotonic() + 60
    while "secret" not in caplog.text and time.monotonic() < give_up:
        time.sleep(0.01)
    assert "refused a connection from 127.0.0.1: it has another secret" in caplog.text
    assert {vars(record)["ratelimit_warning"] for record in caplog.records} == {"store"}
    assert first.leave(timeout=60)
    assert second.leave(timeout=60)


def test_the_status_and_the_metrics_show_the_leader_and_the_members() -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        absent = f"127.0.0.1:{closed.getsockname()[1]}"
        first = Cluster.join([absent], listen="127.0.0.1:0")
        leader = ratelimit.shared("5/day", name="status", store=first)
        leader.ready(60)
        second = Cluster.join([first.address], listen="127.0.0.1:0")
        follower = ratelimit.shared("5/day", name="status", store=second)
        follower.ready(60)
        assert_settles(first.status, ClusterStatus(first.address, True, [second.address], [absent]))
        assert_settles(second.status, ClusterStatus(first.address, False, [first.address], []))

        limiters = {"leader": leader, "follower": follower, "memory": ratelimit.Limiter("5/day")}
        expected = {
            "ratelimit_cluster_members": ["leader connected 1", "leader missing 1", "follower connected 1"],
            "ratelimit_cluster_role": ["leader leader 1", "follower follower 1"],
        }
        reader = InMemoryMetricReader()
        observe(limiters, MeterProvider([reader]).get_meter("test"))

        def in_prometheus(name: str) -> list[str]:
            families = {family.name: family.samples for family in LimiterCollector(limiters).collect()}
            return [f"{' '.join(s.labels.values())} {s.value}" for s in families[name] if s.value]

        def in_opentelemetry(name: str) -> list[str]:
            data: Any = reader.get_metrics_data()
            points = {each.name: each.data.data_points for each in data.resource_metrics[0].scope_metrics[0].metrics}
            return [f"{' '.join(p.attributes.values())} {p.value}" for p in points[name] if p.value]

        for name, lines in expected.items():
            assert_settles(partial(in_prometheus, name), lines)
            assert_settles(partial(in_opentelemetry, name), lines)
    assert (second.leave(timeout=60), first.leave(timeout=60)) == (True, True)
    assert first.status() == ClusterStatus(None, False, [], [])


def test_a_cluster_that_was_opened_by_url_has_metrics() -> None:
    program = """
        import ratelimit
        from membership import assert_settles
        from ratelimit.metrics.prometheus import LimiterCollector
        limiter = ratelimit.shared("5/day", name="api", store="cluster://?listen=127.0.0.1:0")
        limiter.ready(60)
        def roles():
            *_, family = LimiterCollector({"api": limiter}).collect()
            return [sample.labels["role"] for sample in family.samples if sample.value]
        assert_settles(roles, ["leader"])
    """
    assert printed(program) == ""


def test_a_wrong_option_says_what_to_write() -> None:
    with pytest.raises(TypeError, match="addresses is str, must be a list of str"):
        Cluster.join("localhost:7946")
    with pytest.raises(ValueError, match=r"listen is .*nowhere"):
        Cluster.join([], listen="nowhere")
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        cluster = Cluster.join([], listen=f"127.0.0.1:{port}")
        assert cluster.address != f"127.0.0.1:{port}"
        assert asyncio.run(cluster.aleave(timeout=60))


def assert_one_limit(first: Cluster, second: Cluster) -> None:
    wait_for_peer(second)
    limiters = [ratelimit.shared("sliding 5/hour", name="login", store=cluster) for cluster in (first, second)]
    assert [limiter.check("ada").remaining for limiter in limiters] == [4, 3]
    assert (first.leave(timeout=60), second.leave(timeout=60)) == (True, True)


def test_a_secret_can_be_in_a_file(tmp_path: Path) -> None:
    (tmp_path / "secret").write_text("a" * 32 + "\n")
    first = Cluster.join([], listen="127.0.0.1:0", secret_file=tmp_path / "secret")
    (tmp_path / "secret").write_text("b" * 32)  # It is read only once.
    assert_one_limit(first, Cluster.join([first.address], listen="127.0.0.1:0", secret=b"a" * 32))


def test_certificates_can_be_text_or_files(tmp_path: Path) -> None:
    ca = self_signed(tmp_path, "ca", "-newkey ed25519")
    cert = signed_by(ca, "app", "-newkey ed25519")
    key = cert.with_suffix(".key")
    first = Cluster.join([], listen="127.0.0.1:0", cert_file=cert, key_file=str(key), ca_file=ca)
    others = [first.address]
    second = Cluster.join(others, listen="127.0.0.1:0", cert=cert.read_text(), key=key.read_bytes(), ca=ca.read_text())
    assert_one_limit(first, second)
    with pytest.raises(ValueError, match="ca cannot be used"):
        Cluster.join([], listen="127.0.0.1:0", cert_file=cert, key_file=key)


def issue(directory: Path) -> dict[str, Any]:
    """Writes a new CA, certificate and key over any earlier ones, and returns the options that name the files."""
    directory.mkdir(exist_ok=True)
    ca = self_signed(directory, "ca", "-newkey ed25519")
    cert = signed_by(ca, "app", "-newkey ed25519")
    return {"cert_file": str(cert), "key_file": str(cert.with_suffix(".key")), "ca_file": str(ca)}


def test_a_renewed_certificate_is_used_and_a_forked_child_inherits_it(tmp_path: Path) -> None:
    files, renewed = issue(tmp_path), issue(tmp_path / "renewed")
    program = f"""
import os, pathlib, shutil, sys
from membership import wait_for_peer
from ratelimit import Cluster, shared
files, renewed = {files!r}, {renewed!r}
cluster = Cluster.join([], listen="127.0.0.1:0", **files)
limiter = shared("sliding 5/hour", name="login", store=cluster)
limiter.check("ada")
def check_in_child():
    if os.fork() == 0:
        limiter.peek("ada")  # The first call joins.
        wait_for_peer(cluster)
        print(limiter.check("ada").remaining)
        sys.exit()
    os.wait()
for option, path in files.items():
    shutil.copy(renewed[option], path)
check_in_child()
pathlib.Path(files["key_file"]).write_text("half a key")
check_in_child()
other = Cluster.join([cluster.address], listen="127.0.0.1:0", **renewed)
wait_for_peer(other)
print(shared("sliding 5/hour", name="login", store=other).check("ada").remaining)
"""
    assert printed(program, "-Wignore").split() == ["3", "2", "1"]


def test_a_certificate_error_is_logged_with_its_cause(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    files = issue(tmp_path)
    first = Cluster.join([], listen="127.0.0.1:0", **files)
    Path(files["key_file"]).write_text("half a key")
    second = Cluster.join([first.address], listen="127.0.0.1:0", **issue(tmp_path / "other"))
    causes = [
        f"no connection with {first.address}: its certificate is not signed by this process's CA",
        "it rejects this process's certificate, which is not signed by the CA that it trusts; in this process, "
        "the changed files are not in use, because key cannot be used",
    ]
    give_up = time.monotonic() + 60
    while not all(cause in caplog.text for cause in causes):
        assert time.monotonic() < give_up, caplog.text
        time.sleep(0.01)
    assert (first.leave(timeout=60), second.leave(timeout=60)) == (True, True)


@pytest.mark.parametrize("is_readable", [True, False])
def test_a_rejected_renewal_warns_after_a_handshake_and_an_unreadable_file_does_not(
    is_readable: bool, tmp_path: Path
) -> None:
    program = f"""
        import socket
        from pathlib import Path
        from membership import wait_for_peer
        from ratelimit import Cluster
        files = {issue(tmp_path)!r}
        values = {{option.removesuffix("_file"): Path(path).read_text() for option, path in files.items()}}
        first = Cluster.join([], listen="127.0.0.1:0", **files)
        key = Path(files["key_file"])
        key.write_text("half a key") if {is_readable} else key.unlink()
        # This causes another warning just before.
        with socket.create_connection(first.address.split(":")) as stranger:
            stranger.sendall(b"not TLS")
            stranger.recv(100)
        wait_for_peer(Cluster.join([first.address], listen="127.0.0.1:0", **values))
    """
    log = said(program)
    assert ("the changed files are not in use, because key cannot be used" in log) == is_readable
    assert "cannot be reread" not in log


def test_a_peer_that_closes_during_the_handshake_is_not_logged() -> None:
    program = """
        import socket
        from ratelimit import Cluster
        with socket.create_server(("127.0.0.1", 0)) as closing:
            cluster = Cluster.join([f"127.0.0.1:{closing.getsockname()[1]}"], listen="127.0.0.1:0", secret="s" * 32)
            for _ in range(2):
                with closing.accept()[0] as connection:
                    connection.recv(65536)
    """
    assert "closed the connection" not in said(program)


DECIDER = """
import os, socket, sys, threading, time
import ratelimit
cluster = ratelimit.Cluster.join([], listen="127.0.0.1:0")
limiter = ratelimit.shared("sliding 5/hour", name="login", store=cluster)
limiter.check("ada", 2)
"""


def test_a_process_leaves_at_exit(tmp_path: Path) -> None:
    # The thread keeps the cluster from being freed.
    stays = "threading.Thread(target=lambda: time.sleep(600), daemon=True).start()\n"
    command = [sys.executable, "-c", DECIDER + stays + "print(cluster.address, flush=True); sys.stdin.read()"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=tmp_path) as decider:
        assert decider.stdout
        cluster = Cluster.join([decider.stdout.readline().strip()], listen="127.0.0.1:0")
        wait_for_peer(cluster)
        limiter = ratelimit.shared("sliding 5/hour", name="login", store=cluster)
        assert limiter.remaining("ada") == 3
    decision = limiter.check("ada")
    assert (decision.remaining, decision.degraded, cluster.leave(timeout=60)) == (2, False, True)


def test_children_join_and_leave_in_their_own_name() -> None:
    program = """
from membership import wait_for_peer
def check():
    limiter.peek("ada")  # The first call joins.
    wait_for_peer(cluster)
    return limiter.check("ada").remaining
for work in (check, lambda: cluster.leave(timeout=60), check):
    if os.fork() == 0:
        print(work())
        sys.exit()
    os.wait()
decision = limiter.check("ada")
print(decision.remaining, decision.degraded)
"""
    assert printed(DECIDER + program, "-Wignore").split() == ["2", "True", "1", "0", "False"]


def test_a_child_does_not_join_for_the_status_or_the_metrics() -> None:
    program = """
from ratelimit.metrics.prometheus import LimiterCollector
if os.fork() == 0:
    list(LimiterCollector({"api": limiter}).collect())
    print(tuple(cluster.status()), flush=True)
    # A member would have started a thread.
    print(len(os.listdir("/proc/self/task")) if sys.platform == "linux" else 1, flush=True)
    os._exit(0)
os.wait()
"""
    assert printed(DECIDER + program, "-Wignore") == "(None, False, [], [])\n1\n"


def test_a_child_does_not_hold_the_port_of_its_parent() -> None:
    program = """
port, end = int(cluster.address.split(":")[1]), time.monotonic() + 30
if os.fork() != 0:
    os._exit(0)
# The port is in use until the parent has exited. If the child held it, it would never become free.
while time.monotonic() < end:
    try:
        socket.create_server(("127.0.0.1", port)).close()
        print("free")
        break
    except OSError:
        time.sleep(0.01)
"""
    assert printed(DECIDER + program, "-Wignore") == "free\n"
