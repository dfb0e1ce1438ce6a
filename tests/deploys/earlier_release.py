"""A rolling deploy: processes of an earlier release run beside new ones. OLDER_PYTHON has a real build of it.

These tests hold for every release since 3e9d6c8, the last one without lease IDs. last_release.py extends them.
"""

import json
import os
import subprocess
import sys
import time

from processes import Processes, seconds, until

NOW, YEAR = seconds("2027-02-10 12:00:00"), 365 * 86_400
OLDER, NEWER = os.environ["OLDER_PYTHON"], sys.executable
LIMIT = "sliding 200/day; bucket 300 + 1/day; 1000/month"
API = f"(api := shared({LIMIT!r}, name='api', store=store)).ready(60)"


class Beside:
    """Tests of one store. `join` starts a process with each interpreter. In a cluster the first one leads."""

    def clear(self, worker):
        worker("api.clear()")

    def test_both_releases_share_counts_and_blocks(self):
        for pythons in [(OLDER, NEWER), (NEWER, OLDER)]:
            with self.subTest(first=pythons[0]):
                first, second = self.join(*pythons)
                self.clear(first)
                first("api.charge('ada', 50), api.block('eve', seconds=3_600)")
                passed = [worker("sum(api.allow('ada') for _ in range(20))") for worker in [second, first] * 4]
                self.assertEqual(sum(passed), 150)
                self.assertEqual(second("api.usage('ada')[2].used, api.check('eve').blocked"), [200, True])
                self.assertEqual((first.warnings, second.warnings), ([], []))
                first.stop()
                second.stop()


class ByUrl(Beside):
    def setUp(self):
        super().setUp()
        self.time = self.clock(NOW)

    def join(self, *pythons):
        workers = [self.worker(self.time, python) for python in pythons]
        for worker in workers:
            worker(f"(store := {self.url!r}), {API}")
        return workers

    def cli(self, python, *arguments):
        command = [python, "-m", "ratelimit", *arguments, "--json"]
        environment = self.time.environment()
        return json.loads(subprocess.run(command, env=environment, stdout=subprocess.PIPE, check=True).stdout)

    def catalog_names(self, python):
        return [limit["name"] for limit in self.cli(python, "limits", self.url)["limits"]]

    def wait_for_catalog(self, python, name):
        until(lambda: name in self.catalog_names(python))

    def test_counts_outlast_an_upgrade_and_a_rollback(self):
        for used, python in [(10, OLDER), (20, NEWER), (30, OLDER)]:
            [worker] = self.join(python)
            self.assertEqual(worker("api.check('ada', 10) and [item.used for item in api.usage('ada')]"), [used] * 3)
            worker.stop()

    def test_both_releases_read_the_catalog_and_keys_of_the_other(self):
        for name, writer, reader in [("older", OLDER, NEWER), ("newer", NEWER, OLDER)]:
            with self.subTest(writer=name):
                [worker] = self.join(writer)
                worker(f"(own := shared({LIMIT!r}, name={name!r}, store=store)).ready(60), own.check('ada')")
                self.wait_for_catalog(reader, name)
                # Without --limit, the policy string comes from the catalog.
                self.assertEqual(self.cli(reader, "key", "list", "--store", self.url, "--name", name)["in_use"], 1)

    def test_a_clear_by_the_older_release_leaves_the_catalog(self):
        newer, older = self.join(NEWER, OLDER)
        newer("api.check('ada')")
        self.wait_for_catalog(NEWER, "api")
        older("api.clear()")
        self.assertEqual((self.catalog_names(NEWER), newer("api.remaining('ada')")), (["api"], 200))

    def test_the_older_release_reads_a_clamped_key(self):
        self.time.set(NOW + YEAR)
        [ahead] = self.join(OLDER)
        for _ in range(150):
            self.time.set(self.time.now_s + 1)
            ahead("api.check('ada')")
            time.sleep(0.001)  # A file's clock runs by itself.
        ahead.stop()
        self.time.set(NOW)
        newer, older = self.join(NEWER, OLDER)
        self.assertEqual(newer("api.check('ada').remaining"), 49)
        self.assertEqual(older("api.check('ada').remaining, api.peek('ada').at_ms // 60_000"), [48, NOW // 60])


class WithLeaseIds(ByUrl):
    """Here the newer release gives each lease an ID. These tests also hold if the older one's leases are anonymous."""

    def join_jobs(self, limit, lease_ms=3_600_000):
        """Returns an older and a newer process. Each has the limit as `jobs`, and its log of grants as `log`."""
        workers = self.join(OLDER, NEWER)
        options = "name='jobs', store=store"
        for worker in workers:
            worker(f"(jobs := Concurrency({limit}, lease_ms={lease_ms}, {options})).ready(60)")
            worker(f"(log := shared('sliding 99991/{lease_ms}ms', {options}))")
        return workers

    def step(self, seconds):
        self.time.set(self.time.now_s + seconds)

    def test_both_releases_share_the_places_of_a_concurrency_limit(self):
        older, newer = self.join_jobs(3)
        # The clock stands still, so all grants have the same time.
        for first, second in [(older, newer), (newer, older)]:
            acquired = [worker("acquire(jobs, 'ada')") for worker in [first, second, first, second, first]]
            self.assertEqual(acquired, [True, True, True, False, False])
            for worker, other, held in [(first, second, 2), (second, first, 1), (first, second, 0)]:
                worker("release()")
                self.assertEqual(other("jobs.in_flight('ada')"), held)
        self.assertEqual((older.warnings, newer.warnings), ([], []))

    def test_each_release_counts_a_lease_that_the_other_renews(self):
        older, newer = self.join_jobs(1, lease_ms=3_000)
        for holder, other in [(older, newer), (newer, older)]:
            self.assertTrue(holder("acquire(jobs, 'ada')"))
            for _ in range(3):
                self.step(2)
                self.assertFalse(other("acquire(jobs, 'ada')"))
                self.wait_for_usage(other, used=1, reset_after_ms=3_000)
            holder("release()")
            self.wait_for_usage(other, used=0, reset_after_ms=0)

    def wait_for_usage(self, worker, used, reset_after_ms):
        until(lambda: worker("[(it.used, it.reset_after_ms) for it in log.usage('ada')]") == [[used, reset_after_ms]])

    def test_the_older_release_counts_reservations(self):
        older, newer = self.join_jobs(2, lease_ms=600_000)
        self.assertEqual(newer("[jobs.reserve('ada', id=name).allowed for name in 'aabc']"), [True, True, True, False])
        self.assertEqual(older("acquire(jobs, 'ada'), jobs.in_flight('ada')"), [False, 2])
        self.step(400)
        self.assertEqual(newer("jobs.reserve('ada', id='a').allowed"), True)
        self.step(400)
        self.assertEqual(older("jobs.in_flight('ada'), acquire(jobs, 'ada')"), [1, True])
        self.assertEqual(newer("jobs.reserve('ada', id='b').allowed"), False)
        self.assertEqual(newer("[jobs.release('ada', id=name) for name in 'aab']"), [True] * 3)
        self.assertEqual(older("jobs.in_flight('ada')"), 1)

    def test_ids_that_outlast_a_reset_by_the_older_release_hold_and_free_nothing(self):
        older, newer = self.join_jobs(2)
        for reset in ["log.reset('ada')", "jobs.clear()"]:
            with self.subTest(reset=reset):
                self.assertEqual(newer("acquire(jobs, 'ada'), jobs.reserve('ada', id='a').allowed"), [True, True])
                older(reset)
                self.step(1)
                self.assertEqual(older("acquire(jobs, 'ada'), acquire(jobs, 'ada')"), [True, True])
                self.assertEqual(newer("jobs.reserve('ada', id='a').allowed"), False)
                newer("release(), jobs.release('ada', id='a')")
                self.assertEqual(older("jobs.in_flight('ada'), release(), release()")[0], 2)

    def test_the_older_release_lists_a_key_with_ids_once(self):
        _, newer = self.join_jobs(2)
        newer("acquire(jobs, 'ada'), jobs.reserve('ada', id='a')")
        listed = self.cli(OLDER, "key", "list", "--store", self.url, "--name", "jobs", "--limit", "sliding 99991/1h")
        self.assertEqual(listed["in_use"], 1)


class InRedis(WithLeaseIds, Processes):
    def setUp(self):
        super().setUp()
        _, self.url = self.redis(self.time)


class InPostgres(WithLeaseIds, Processes):
    def setUp(self):
        super().setUp()
        self.url = self.postgres(self.time)
        # As before a deploy, the older release has created the tables. The process that does so logs a warning.
        [creator] = self.join(OLDER)
        creator.stop()


class InFile(ByUrl, Processes):
    def setUp(self):
        super().setUp()
        self.url = f"file://{self.directory}/limits"


class InCluster(Beside, Processes):
    def join(self, *pythons):
        workers = [self.worker(self.clock(NOW + age_s), python) for age_s, python in enumerate(pythons)]
        self.cluster(*workers)
        for worker in workers:
            worker(API)
        return workers

    def test_counts_outlast_a_rolling_upgrade(self):
        older, newer = self.join(OLDER, NEWER)
        older("api.check('ada', 10), api.block('eve', seconds=3_600), store.leave(timeout=60)")
        self.assertEqual(newer("api.ready(60), api.remaining('ada'), api.peek('eve').blocked"), [None, 190, True])
