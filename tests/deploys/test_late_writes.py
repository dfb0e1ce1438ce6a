"""What a real store rejects without executing reaches it later, and an exit sends or reports what is left."""

import subprocess
import sys
import time

import ratelimit
import redis
from processes import Processes, redis_server, until
from redis.backoff import NoBackoff
from redis.retry import Retry

LIMIT = "sliding 1000/day"
# It charges, and exits when its input ends.
WORKER = f"""
import logging, sys, ratelimit
logging.disable()
tokens = ratelimit.shared({LIMIT!r}, name="tokens", store=sys.argv[1], deadline_ms=int(sys.argv[2]))
print(all(tokens.charge("ada", 10).degraded for _ in range(20)), flush=True)
sys.stdin.read()
"""


def open_tokens(store):
    return ratelimit.shared(LIMIT, name="tokens", store=store, deadline_ms=60_000)


class Rejections(Processes):
    def charge_while_rejected(self, store, reject, accept):
        tokens = open_tokens(store)
        tokens.ready(60)
        reject()
        with self.assertLogs("ratelimit"):
            self.assertTrue(all(tokens.charge("ada", 10).degraded for _ in range(10)))
            accept()
            tokens.ready(60)
        until(lambda: tokens.usage("ada")[0].used >= 100)
        self.assertEqual(tokens.usage("ada")[0].used, 100)

    def test_redis_without_its_replicas(self):
        client, url = self.redis()
        self.charge_while_rejected(
            url,
            lambda: client.config_set("min-replicas-to-write", 1),
            lambda: client.config_set("min-replicas-to-write", 0),
        )

    def test_a_demoted_redis_through_the_users_client(self):
        client, _ = self.redis()
        self.charge_while_rejected(
            ratelimit.redis_through(client.execute_command),
            lambda: client.replicaof("127.0.0.1", redis_server.free_port()),
            lambda: client.replicaof("no", "one"),
        )

    def test_postgres_with_a_full_disk(self):
        from postgres import running

        server = self.stack.enter_context(running("fsync=off"))
        full = """CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE disk_full; END$$;
            CREATE TRIGGER fail BEFORE INSERT ON ratelimit.records_v1 FOR EACH ROW EXECUTE FUNCTION fail()"""
        self.charge_while_rejected(
            server.url, lambda: server.sql(full), lambda: server.sql("DROP TRIGGER fail ON ratelimit.records_v1")
        )

    def test_a_swap_store_that_cannot_load(self):
        values, failures = {}, []

        def load(key):
            if failures:
                raise failures[0]
            return values.get(key)

        def swap(key, old, new, _expires_at_ms):
            is_current = values.get(key) == old
            if is_current:
                values[key] = new
            return is_current

        store = ratelimit.swap_store(load, swap, max_concurrency=1)
        self.charge_while_rejected(store, lambda: failures.append(ConnectionError("gone")), failures.clear)

    def test_jobs_whose_checks_redis_py_could_not_send(self):
        server = self.stack.enter_context(redis_server.running())
        client = self.stack.enter_context(redis.Redis("127.0.0.1", server.port, retry=Retry(NoBackoff(), retries=0)))
        tokens = open_tokens(ratelimit.redis_through(client.execute_command))
        server.kill()
        with self.assertLogs("ratelimit"):
            jobs = {key: tokens.check(key, cost=10) for key in "abc"}
            server.start()
            for key, estimate in jobs.items():
                tokens.settle(key, estimate, 8)
            tokens.ready(60)
        self.assertEqual([tokens.usage(key)[0].used for key in jobs], [8, 8, 8])

    def test_a_refund_through_a_view_without_permits(self):
        client, url = self.redis(None, "--min-replicas-to-write", "1")
        tokens = open_tokens(url)
        with self.assertLogs("ratelimit"):
            charged = tokens.charge("ada", 10)
            client.config_set("min-replicas-to-write", 0)
            tokens.ready(60)
        self.assertEqual(tokens.usage("ada")[0].used, 10)
        tokens.with_limits("sliding 0/day").refund("ada", charged)
        until(lambda: tokens.usage("ada")[0].used == 0)


class Exits(Processes):
    def charge_during_an_outage(self, deadline_ms):
        server = self.stack.enter_context(redis_server.running())
        server.kill()
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        worker = self.start([sys.executable, "-c", WORKER, server.url, str(deadline_ms)], None, **pipes)
        self.assertEqual(worker.stdout.readline(), "True\n")
        return server, worker

    def test_an_exit_waits_for_a_store_that_returns(self):
        server, worker = self.charge_during_an_outage(60_000)
        worker.stdin.close()
        time.sleep(0.5)
        server.start()
        self.assertEqual((worker.stderr.read(), worker.wait()), ("", 0))
        self.assertEqual(open_tokens(server.url).usage("ada")[0].used, 200)

    def test_an_exit_reports_what_the_store_lacks(self):
        _, worker = self.charge_during_an_outage(200)
        report = r'^ratelimit: the store of the limit "tokens" may lack 200 charged and 0 refunded permits dated .*\n$'
        self.assertRegex(worker.communicate()[1], report)
