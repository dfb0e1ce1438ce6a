"""A rolling deploy: processes of the last release run beside new ones. OLDER_PYTHON has a real build of it."""

import json
import os
import subprocess
import sys
import time

from processes import Processes, seconds, until

NOW, YEAR = seconds("2027-02-10 12:00:00"), 365 * 86_400
OLDER, NEWER = os.environ["OLDER_PYTHON"], sys.executable
LIMIT = "sliding 200/day; bucket 300 + 1/day; 1000/month"
API = f"(api := ratelimit.shared({LIMIT!r}, name='api', store=store)).ready(60)"


class Beside:
    """Tests of one store. `join` starts a process with each interpreter. In a cluster the first one leads."""

    def test_both_releases_share_counts_and_blocks(self):
        for pythons in [(OLDER, NEWER), (NEWER, OLDER)]:
            with self.subTest(first=pythons[0]):
                first, second = self.join(*pythons)
                first("api.clear(), api.charge('ada', 50), api.block('eve', seconds=3_600)")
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
                worker(f"(own := ratelimit.shared({LIMIT!r}, name={name!r}, store=store)).ready(60), own.check('ada')")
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


class InRedis(ByUrl, Processes):
    def setUp(self):
        super().setUp()
        _, self.url = self.redis(self.time)


class InPostgres(ByUrl, Processes):
    def setUp(self):
        super().setUp()
        self.url = self.postgres(self.time)
        # As before a deploy, the last release has created the tables. The process that does so logs a warning.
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
        older("api.check('ada', 10), api.block('eve', seconds=3_600), store.leave()")
        self.assertEqual(newer("api.ready(60), api.remaining('ada'), api.peek('eve').blocked"), [None, 190, True])
