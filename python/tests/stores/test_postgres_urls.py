"""URLs that were written for libpq, JDBC and SQLAlchemy, against a real server."""

import signal
import subprocess
import sys

import pytest
from conftest import PATIENCE_S, free_port
from test_postgres import cause, doctor, limiter, running

pytestmark = [pytest.mark.postgres, pytest.mark.skipif(sys.platform == "win32", reason="the test server needs Unix")]
NEW_KEY = "-nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
RULES = """local all all trust
hostssl all cert all cert
host all clear all password
host all trusted all trust
host all all all scram-sha-256
"""


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    directory = tmp_path_factory.mktemp("keys")
    for command in [
        f"req -x509 {NEW_KEY} -subj /CN=ca -keyout ca.key -out ca.crt",
        f"req -new {NEW_KEY} -subj /CN=cert -keyout client.key -out client.csr",
        # As in PostgreSQL's manual. Before OpenSSL 3.2, that gives X.509 version 1.
        "x509 -req -in client.csr -CA ca.crt -CAkey ca.key -CAcreateserial -out client.crt",
        "pkcs8 -topk8 -in client.key -outform DER -nocrypt -out client.pk8",
        "pkcs8 -topk8 -in client.key -passout pass:hunter2 -out locked.key",
        "pkcs8 -topk8 -in client.key -passout pass:hunter2 -outform DER -out locked.pk8",
        "ec -in client.key -aes128 -passout pass:hunter2 -out traditional.key",
    ]:
        subprocess.run(["openssl", *command.split()], cwd=directory, check=True, capture_output=True)
    return directory


@pytest.fixture(scope="module")
def server(keys):
    with running() as server:
        roles = {"cert": "x", "clear": "hunter2", "trusted": "x", "space": "a b+", "plus": "a+b"}
        server.sql("".join(f"CREATE ROLE {role} LOGIN SUPERUSER PASSWORD '{word}';" for role, word in roles.items()))
        files = {"ssl_cert_file": "ca.crt", "ssl_key_file": "ca.key", "ssl_ca_file": "ca.crt"}
        texts = {"hba_file": RULES, **{name: (keys / file).read_text() for name, file in files.items()}}
        server.stop(signal.SIGINT)
        settings = [f"{name}={server.write(name, text)}" for name, text in texts.items()]
        server.start("fsync=off", "ssl=on", "ssl_max_protocol_version=TLSv1.2", *settings)
        yield server


def use(url):
    limits = limiter(url)
    limits.ready(PATIENCE_S)
    assert limits.check("ada").decided_by == "store"
    return limits


def jdbc(server, query):
    return f"jdbc:postgresql://127.0.0.1:{server.port}/postgres?{query}"


def test_a_client_key_works_or_is_rejected_at_creation(server, keys):
    url = jdbc(server, f"user=cert&sslmode=require&sslpassword=hunter2&sslcert={keys}/client.crt&sslkey={keys}/")
    use(url + "client.key")
    use(url + "client.pk8")
    for key in ["locked.key", "locked.pk8", "traditional.key"]:
        with pytest.raises(ValueError, match=r"as sslkey, .* decrypt it"):
            limiter(url + key)


def test_the_spellings_of_other_clients_are_honored(server, postgres):
    use(server.url.replace("postgres:", "postgresql+psycopg_async:"))
    factory = "user=trusted&ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory"
    use(jdbc(server, factory))
    assert "set sslrootcert" in cause(jdbc(server, f"{factory}&sslmode=verify-full"))
    assert "channel binding" in cause(jdbc(server, "user=trusted&channelBinding=require"))
    for query in [factory, "ssl", "tls=true", "requiressl=1"]:
        assert "the server has none" in cause(jdbc(postgres, query))
    use(f"{server.url}?sslmode=require&ssl_min_protocol_version=TLSv1.2")
    assert "no TLSv1.3" in cause(f"{server.url}?sslmode=require&ssl_min_protocol_version=TLSv1.3")


def test_a_plus_is_tried_as_itself_and_then_as_a_space(server):
    use(jdbc(server, "user=plus&password=a+b"))
    limits = use(jdbc(server, "user=space&password=a+b%2B"))
    server.sql("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'space'")
    limits.ready(PATIENCE_S)
    assert [server.log().count(f'authentication failed for user "{user}"') for user in ("plus", "space")] == [0, 1]


def test_the_port_of_the_query_is_tried_second(server, postgres):
    use(f"postgres://plus@127.0.0.1:{free_port()}/postgres?port={server.port}&password=a+b")
    use(f"{server.url}?port={postgres.port}&application_name=two-ports")
    assert server.sql("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'two-ports'") == "1"


@pytest.mark.parametrize(("user", "method"), [("test", "scram-sha-256"), ("clear", "password"), ("trusted", "none")])
def test_require_auth_allows_only_its_methods(server, user, method):
    url = server.url.replace("test:", f"{user}:") + "?require_auth="
    use(f"{url}md5,{method}")
    use(f"{url}!md5")
    for methods in ["md5", f"!md5,!{method}"]:
        assert f"is {method}, which require_auth forbids" in cause(url.replace("hunter2", "wrong") + methods)
    assert f'authentication failed for user "{user}"' not in server.log(), "no password was sent"


def test_synchronous_commit_in_options_applies_to_each_transaction(server):
    use(server.url)
    server.sql("ALTER TABLE ratelimit.records_v1 ADD mode text DEFAULT current_setting('synchronous_commit')")
    for options, mode in [("-c%20synchronous_commit%3Dtrue", "on"), ("--synchronous-commit=local", "local")]:
        server.sql("DELETE FROM ratelimit.records_v1")
        use(f"{server.url}?options={options}")
        assert server.sql("SELECT mode FROM ratelimit.records_v1") == mode


def test_an_ignored_safety_setting_reaches_the_log_and_the_doctor(server, caplog):
    url = f"{server.url}?ssl-mode=REQUIRED"
    use(url)
    assert "ignores ssl-mode" in caplog.text
    assert "ignores ssl-mode" in doctor(url)["options"]
