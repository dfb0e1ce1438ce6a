"""The PostgreSQL store as it is deployed, and while it fails."""

import json
import os
import signal
import subprocess
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from urllib.parse import quote

import pytest
from certificates import self_signed, signed_by
from conftest import PATIENCE_S, free_port

import ratelimit

pytestmark = [pytest.mark.postgres, pytest.mark.skipif(sys.platform == "win32", reason="the test server needs Unix")]
LIMIT = "sliding 3/hour"
SESSIONS = "FROM pg_stat_activity WHERE application_name = 'ratelimit'"


def running(*settings, **options):
    from postgres import running

    return running("fsync=off", *settings, **options)


def limiter(url, limit=LIMIT, name=None, **options):
    # Only under "allow" does a decision show whether the store has failed or is busy.
    options.setdefault("on_store_error", "allow")
    return ratelimit.shared(limit, name=name or uuid.uuid4().hex, store=url, **options)


def timing_out(url):
    """Returns a limiter for calls whose replies the test holds back. It shares the connection of its URL."""
    return limiter(url, deadline_ms=1000)


def until(is_done):
    give_up = time.monotonic() + PATIENCE_S
    while not is_done():
        assert time.monotonic() < give_up
        time.sleep(0.02)


def counted(limits, key="ada"):
    """Returns who allowed each call that passed, of six."""
    return [decision.decided_by for decision in (limits.check(key) for _ in range(6)) if decision.allowed]


def cause(url):
    with pytest.raises(ConnectionError) as error:
        limiter(url).ready(0)
    assert "hunter2" not in str(error.value)
    return str(error.value)


def cli(*words, status=0):
    done = subprocess.run([sys.executable, "-I", "-m", "ratelimit", *words], capture_output=True, text=True)
    assert done.returncode == status, done.stdout + done.stderr
    assert "hunter2" not in done.stdout + done.stderr
    return done.stdout + done.stderr


def doctor(url, status=0):
    report = json.JSONDecoder().raw_decode(cli("doctor", url, "--json", status=status))[0]
    return {check["check"]: f"{check['status']}: {check['detail']}; {check['remedy']}" for check in report["checks"]}


def as_app(server):
    server.sql("CREATE ROLE app LOGIN PASSWORD 'hunter2'")
    return server.url.replace("test:", "app:")


@contextmanager
def session(server, sql):
    """Keeps a session open after it has run `sql`."""
    with subprocess.Popen(server.psql(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        print(f"{sql}; SELECT 1;", file=psql.stdin, flush=True)
        assert psql.stdout.readline() == "1\n"
        yield


def test_each_form_of_url_reaches_the_same_counters(postgres, monkeypatch):
    login, host = "test:hunter2", f"127.0.0.1:{postgres.port}"
    monkeypatch.setenv("PGPASSWORD", "hunter2")
    urls = [
        f"postgresql://{login}@localhost:{postgres.port}/postgres?pgbouncer=true&connection_limit=1&sslmode=disable",
        f"postgresql+psycopg://{login}@{host}/postgres?options=-c+search_path%3Dother+-c+TimeZone%3DUTC%2B3",
        f"postgres://test@{host}/postgres?options=-c%20default_transaction_isolation%3Dserializable",
        f"jdbc:postgresql://{host}/postgres?user=test&password=hunter2",
        f"postgres://test@/postgres?host={postgres.directory}&port={postgres.port}&sslmode=require",
        f"postgres://test@{quote(str(postgres.directory), safe='')}:{postgres.port}/postgres?synchronous_commit=on",
    ]
    assert [limiter(url, "sliding 6/hour", "forms").check("ada").remaining for url in urls] == [5, 4, 3, 2, 1, 0]
    assert counted(limiter(f"{postgres.url}?options=-c%20default_transaction_read_only%3Don")) == ["local"] * 3
    assert "password authentication failed" in cause(postgres.url.replace("hunter2", "hunter2x"))
    assert "the server has none" in cause(f"{postgres.url}?sslmode=require")
    assert "channel binding" in cause(f"{postgres.url}?channel_binding=require")


@pytest.mark.parametrize(
    ("key", "digest"), [("-newkey rsa:2048", "-sha512"), ("-newkey ec -pkeyopt ec_paramgen_curve:P-256", "-sha256")]
)
def test_tls_and_channel_binding_follow_libpq(tmp_path, key, digest):
    ca, other = (self_signed(tmp_path, name, f"{key} {digest}") for name in ("ca", "other"))
    own = signed_by(ca, "localhost", key, digest)
    client = signed_by(ca, "app", key, digest)
    with running() as server:
        as_app(server)
        server.sql("ALTER ROLE app SUPERUSER")
        rules = "local all all trust\nhostssl all app all cert\nhostssl all test all scram-sha-256\n"
        files = {"ssl_cert_file": own, "ssl_key_file": own.with_suffix(".key"), "ssl_ca_file": ca}
        texts = {"hba_file": rules, **{name: path.read_text() for name, path in files.items()}}
        server.stop(signal.SIGINT)
        server.start("ssl=on", *(f"{name}={server.write(name, text)}" for name, text in texts.items()))
        by_ip, by_name = server.url, server.url.replace("127.0.0.1", "localhost")
        for url in [
            by_ip,
            f"{by_ip}?sslmode=allow",
            f"{by_ip}?sslmode=require&channel_binding=require",
            f"{by_ip}?sslmode=verify-ca&sslrootcert={ca}",
            f"{by_name}?sslmode=verify-full&sslrootcert={ca}&channel_binding=require",
            f"{by_ip.replace('test:hunter2', 'app')}?sslcert={client}&sslkey={client.with_suffix('.key')}",
        ]:
            limiter(url).ready(0)
        assert "no pg_hba.conf entry" in cause(f"{by_ip}?sslmode=disable")
        assert "subjectAltName" in cause(f"{by_ip}?sslmode=verify-full&sslrootcert={ca}")
        for query in ["sslmode=verify-full", "sslrootcert=system", f"sslmode=require&sslrootcert={other}"]:
            assert "set sslrootcert" in cause(f"{by_name}?{query}")
        for query in ["sslmode=verify-full&ssl=true", "sslMode=verify-full", "sslaccept=strict"]:
            assert "set sslrootcert" in cause(f"{by_name}?{query}")
        assert "set sslrootcert" in cause(f"jdbc:{by_name.replace('postgres:', 'postgresql:')}?ssl=true")
        assert doctor(by_ip)["connection"].startswith("warning: connected with TLS, certificate not verified")
        assert doctor(f"{by_name}?sslmode=verify-full&sslrootcert={ca}")["connection"].startswith("ok")


def test_counts_survive_a_restart_and_an_outage_fails_open(caplog):
    with running() as server:
        limits = limiter(f"{server.url}?synchronous_commit=on", "sliding 100/hour")
        assert limits.check("ada").remaining == 99
        # No call notices that a connection was closed between two calls.
        server.sql(f"SELECT pg_terminate_backend(pid) {SESSIONS}")
        until(lambda: server.sql(f"SELECT count(*) {SESSIONS}") == "0")
        assert limits.check("ada").remaining == 98
        server.stop(signal.SIGINT)
        server.start()
        assert (limits.check("ada").remaining, limits.stats().failed) == (97, 0)

        server.stop(signal.SIGQUIT)
        assert counted(limits) == ["nobody"] * 6
        server.start()
        until(lambda: not limits.peek("ada").degraded)
        assert limits.check("ada").remaining == 96
        server.send_signal(signal.SIGSTOP)
        hurried = timing_out(f"{server.url}?synchronous_commit=on")
        until(lambda: hurried.peek("bob").decided_by == "nobody")
        server.send_signal(signal.SIGCONT)
        until(lambda: not hurried.peek("ada").degraded)
    assert "so calls are allowed" in caplog.text
    assert "works again" in caplog.text
    assert "hunter2" not in caplog.text


def test_a_dead_connection_is_replaced_without_failing_open():
    with running() as server:
        limits = timing_out(server.url)
        limits.ready(PATIENCE_S)
        backend = int(server.sql(f"SELECT pid {SESSIONS}"))
        os.kill(backend, signal.SIGSTOP)
        # The stalled batch has written nothing, so its calls move to a new connection.
        assert limits.consume("bob", timeout=PATIENCE_S).decided_by == "store"
        assert (counted(limiter(server.url)), limits.stats().failed) == (["store"] * 3, 0)


def test_a_standby_fails_open_until_it_is_promoted_and_a_list_of_hosts_skips_it():
    with running() as primary:
        assert limiter(primary.url, name="api").check("ada").remaining == 2
        with running(standby_of=primary) as standby:
            limits = limiter(standby.url, name="api")
            assert counted(limits) == ["nobody"] * 6
            assert "25006" in cause(standby.url)
            assert doctor(standby.url, status=1)["write"].startswith("failed: the database is read-only")
            assert "api" in cli("limits", standby.url)
            both = limiter(standby.url.replace("/postgres", f",127.0.0.1:{primary.port}/postgres"), name="both")
            assert counted(both) == ["store"] * 3
            primary.stop(signal.SIGINT)
            standby.sql("SELECT pg_promote()")
            until(lambda: not limits.peek("ada").degraded)
            assert counted(limits) == ["store"] * 2
            until(lambda: both.peek("bob").decided_by == "store")


def test_missing_rights_keep_the_limit_and_the_printed_migration_repairs_them(caplog):
    with running() as server:
        url = as_app(server)
        limits = limiter(url)
        assert counted(limits) == ["local"] * 3
        assert "cannot be created" in caplog.text
        assert "ratelimit doctor --sql" in caplog.text
        assert doctor(url, status=1)["tables"].startswith("failed")
        migration = cli("doctor", "--sql")
        server.sql(migration)
        permissions = doctor(url, status=1)["permissions"]
        assert "USAGE on the schema, SELECT on " in permissions
        assert "have the owner grant that" in permissions
        assert counted(limits, "bob") == ["local"] * 3

        server.sql(migration.replace("-- GRANT", "GRANT"))
        # A busy machine can make the round trip slow enough for a warning.
        warned = {name for name, finding in doctor(url).items() if not finding.startswith("ok")}
        assert warned <= {"persistence", "round_trip"}
        limits.ready(PATIENCE_S)
        assert counted(limits, "eve") == ["store"] * 3
        # No decision depends on the catalog.
        for change in ["REVOKE INSERT ON ratelimit.catalog_v1 FROM app", "DROP TABLE ratelimit.catalog_v1"]:
            server.sql(change)
            assert counted(limiter(url)) == ["store"] * 3


def test_a_role_that_owns_only_the_schema_creates_the_tables_and_the_cli_never_does():
    with running() as server:
        url = as_app(server)
        server.sql("CREATE SCHEMA ratelimit AUTHORIZATION app")
        assert "first call creates them" in doctor(server.url)["tables"]
        assert "The catalog is empty" in cli("limits", server.url)
        cli("key", "block", "ada", "--store", server.url, "--name", "api", "--limit", LIMIT, status=1)
        assert server.sql("SELECT count(*) FROM pg_tables WHERE schemaname = 'ratelimit'") == "0"
        assert counted(limiter(url)) == ["store"] * 3


def test_a_server_or_pooler_without_a_free_connection_keeps_the_limit(caplog):
    with running() as server:
        url = as_app(server)
        server.sql("ALTER ROLE app CONNECTION LIMIT 0")
        assert counted(limiter(url)) == ["local"] * 3
        assert "53300" in caplog.text

        closed_port = free_port()
        for setting in ["max_client_conn = 1", "default_pool_size = 1"]:
            with server.pooler(setting) as url:
                two_hosts = url.replace("/postgres", f",127.0.0.1:{closed_port}/postgres")
                limits = timing_out(two_hosts)
                with subprocess.Popen([server.psql()[0], "-XqAt", url], stdin=-1, stdout=-1, text=True) as other:
                    print("BEGIN; SELECT 1;", file=other.stdin, flush=True)
                    assert other.stdout.readline() == "1\n"
                    assert (counted(limits), limits.stats().failed) == (["local"] * 3, 0)
                limits.ready(PATIENCE_S)
                assert counted(limiter(two_hosts, name=limits.name), "bob") == ["store"] * 3


def test_a_locked_table_is_busy_and_waiting_calls_outlast_it(postgres):
    limits = timing_out(postgres.url)
    limits.ready(PATIENCE_S)
    with ThreadPoolExecutor() as pool:
        with session(postgres, "BEGIN; LOCK ratelimit.records_v1"):
            waiting = pool.submit(limits.consume, "bob", timeout=PATIENCE_S)
            assert (counted(limits), limits.stats().failed) == (["local"] * 3, 0)
        assert waiting.result().decided_by == "store"


HOLDER = """import ratelimit, sys
limits = ratelimit.shared(sys.argv[2], name=sys.argv[3], store=sys.argv[1], deadline_ms=60_000)
print(limits.check("ada").decided_by)"""


@pytest.mark.parametrize("stop", [signal.SIGSTOP, signal.SIGKILL] if os.name == "posix" else [])
def test_a_client_that_stops_while_it_holds_a_key_frees_it_and_takes_nothing(postgres, stop):
    limits = limiter(postgres.url)
    limits.ready(PATIENCE_S)
    # The client waits for the table with its key locked, and is stopped before it gets the reply.
    with session(postgres, "BEGIN; LOCK ratelimit.records_v1"):
        command = [sys.executable, "-I", "-c", HOLDER, f"{postgres.url}?application_name=holder", LIMIT, limits.name]
        holder = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        waits = "SELECT wait_event FROM pg_stat_activity WHERE application_name = 'holder'"
        until(lambda: postgres.sql(waits) == "relation")
        holder.send_signal(stop)
        os.waitpid(holder.pid, os.WUNTRACED)
    with holder:
        try:
            until(lambda: limits.peek("ada").decided_by == "store")
        finally:
            holder.send_signal(signal.SIGCONT)
        assert holder.stdout.read() == ("local\n" if stop == signal.SIGSTOP else "")
    assert (counted(limits), limits.stats().failed) == (["store"] * 3, 0)


def test_the_cli_lists_shows_blocks_and_resets(postgres):
    name = f"it's {uuid.uuid4().hex}"
    limits, where = limiter(postgres.url, name=name), ["--store", postgres.url, "--name", name]
    limits.check_many([f"user-{number}" for number in range(600)])
    limits.check("ada", cost=3)
    assert {"name": name, "limit": LIMIT}.items() <= next(
        entry for entry in json.loads(cli("limits", postgres.url, "--json"))["limits"] if entry["name"] == name
    ).items()
    assert "0 of 3 left" in cli("key", "show", "ada", *where)
    cli("key", "block", "eve", "--force", *where)
    listed = json.loads(cli("key", "list", "--top", "2", "--json", *where))
    assert (listed["in_use"], listed["blocked"], [key["key"] for key in listed["keys"]]) == (602, 1, ["eve", "ada"])
    assert limits.check("eve").blocked
    cli("key", "reset", "ada", *where)
    assert limits.check("ada").remaining == 2


def test_a_changed_limit_and_a_long_log_are_each_named_once(postgres, caplog):
    name = uuid.uuid4().hex
    subprocess.run([sys.executable, "-I", "-c", HOLDER, postgres.url, "sliding 1000/hour", name], check=True)
    counted(limiter(postgres.url, "sliding 5000/hour", name))
    counted(limiter(postgres.url, "sliding 5000/hour by minute; 9000/day"))
    (warning,) = caplog.messages
    assert 'was used with "sliding 1000/hour"' in warning
    assert 'a log of up to 5000 entries for each call under sliding 5000/hour; end it with "by minute"' in warning
