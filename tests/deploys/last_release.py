"""A rolling deploy: processes of the last release run beside new ones. OLDER_PYTHON has a real build of it."""

import json
import os
import signal
import subprocess
import sys
import time

from processes import HERE, Processes, seconds, until

NOW, YEAR = seconds("2027-02-10 12:00:00"), 365 * 86_400
OLDER, NEWER = os.environ["OLDER_PYTHON"], sys.executable
LIMIT = "sliding 200/day; bucket 300 + 1/day; 1000/month"
API = f"(api := shared({LIMIT!r}, name='api', store=store)).ready(60)"
BOTH_ORDERS = [(OLDER, NEWER), (NEWER, OLDER)]
SQLITE_STORE = HERE.parents[1] / "examples/own-database/sqlite_store.py"


class Snapshots(Processes):
    def test_each_release_restores_what_the_other_has_saved(self):
        clock = self.clock(NOW)
        workers = {python: self.worker(clock, python) for python in (OLDER, NEWER)}
        self.assertNotEqual(*[worker("ratelimit.__version__") for worker in workers.values()])
        state = "[(own.usage(key), own.peek(key)) for key in ('ada', 'eve')]"
        # The last release chooses the snapshot's version by what the limiter holds.
        for limit, calls in [
            ("200/day; sliding 300/day; bucket 400 + 1/day", "own.check('ada', 10), own.check('eve')"),
            ("200/day; sliding 300/day; bucket 400 + 1/day", "own.charge('ada', 500), own.block('eve', seconds=60)"),
            ("1000/month; sliding 300/day by hour", "own.check('ada', 10), own.block('eve', seconds=60)"),
        ]:
            for pythons in BOTH_ORDERS:
                with self.subTest(limit=limit, calls=calls, writer=pythons[0]):
                    writer, reader = [workers[python] for python in pythons]
                    for worker in (writer, reader):
                        worker(f"(own := ratelimit.Limiter({limit!r}, clock=ratelimit.ManualClock({NOW * 1000})))")
                    writer(calls)
                    saved = writer("own.save().hex()")
                    self.assertEqual(reader(f"own.restore(bytes.fromhex({saved!r}))"), [2, 0])
                    self.assertEqual(reader(state), writer(state))


class Beside:
    """Tests of one store. `join` starts a process with each interpreter. In a cluster the first one leads."""

    def clear(self, worker):
        worker("api.clear()")

    def test_both_releases_share_counts_and_blocks(self):
        for pythons in BOTH_ORDERS:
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

    def test_each_release_sees_the_charges_refunds_and_blocks_of_the_other(self):
        # The second process writes, so in a cluster each call goes to a leader of the other release.
        for pythons in BOTH_ORDERS:
            with self.subTest(first=pythons[0]):
                first, second = self.join(*pythons)
                self.clear(first)
                for call, used in [
                    ("(taken := api.charge('ada', 30))", 30),
                    ("api.settle('ada', taken, 20)", 20),
                    ("(taken := api.check('ada', 5))", 25),
                    ("api.refund('ada', taken)", 20),
                    ("api.with_limits('sliding 900/day; bucket 300 + 1/day; 5000/month').check('ada', 200)", 220),
                    ("api.charge('ada', 100)", 320),
                    ("api.reset('ada')", 0),
                ]:
                    second(call)
                    for worker in (first, second):
                        self.assertEqual(worker("[item.used for item in api.usage('ada')]"), [used] * 3, call)
                second("api.block('eve', seconds=3_600)")
                self.assertTrue(first("api.peek('eve').blocked"))
                self.assertEqual((first.warnings, second.warnings), ([], []))
                first.stop()
                second.stop()


class ByUrl(Beside):
    """`new_store` returns the URL of an empty store."""

    def setUp(self):
        super().setUp()
        self.time = self.clock(NOW)
        self.url = self.new_store()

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

    def take_turns(self, *pythons):
        """Each process opens the store after the previous one has exited."""
        for turn, python in enumerate(pythons, 1):
            [worker] = self.join(python)
            worker("api.check('ada', 10)")
            self.assertEqual(worker("[item.used for item in api.usage('ada')]"), [10 * turn] * 3)
            worker.stop()

    def test_counts_outlast_an_upgrade_and_a_rollback(self):
        self.take_turns(OLDER, NEWER, OLDER)

    def test_the_older_release_uses_a_store_that_the_newer_one_has_created(self):
        self.take_turns(NEWER, OLDER, NEWER)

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


class Reservations:
    """`join_jobs` returns an older and a newer process."""

    def test_each_release_renews_and_releases_the_reservations_of_the_other(self):
        older, newer = self.join_jobs(2, lease_ms=600_000)
        for first, second in [(older, newer), (newer, older)]:
            self.assertEqual(first("[jobs.reserve('ada', id=name).allowed for name in 'ab']"), [True, True])
            self.time.set(self.time.now_s + 400)
            self.assertEqual(second("[jobs.reserve('ada', id=name).allowed for name in 'ac']"), [True, False])
            self.time.set(self.time.now_s + 400)
            self.assertEqual(first("jobs.in_flight('ada'), jobs.reserve('ada', id='c').allowed"), [1, True])
            self.assertEqual(second("[jobs.release('ada', id=name) for name in 'ac']"), [True, True])
            self.assertEqual(first("jobs.in_flight('ada')"), 0)


class BucketViews:
    """A larger view stores a level below zero, which is no debt for that view. A cluster has no such views."""

    def test_each_release_reads_what_a_bucket_view_of_the_other_has_used(self):
        older, newer = self.join(OLDER, NEWER)
        for worker in (older, newer):
            worker("(slow := shared('bucket 10 + 1/day', name='plans', store=store)).ready(60)")
            worker("(fast := slow.with_limits('bucket 1000 + 1/hour'))")
        for key, first, second in [("ada", older, newer), ("eve", newer, older)]:
            self.assertEqual(first(f"fast.check({key!r}, 600).remaining"), 400)
            self.assertEqual(second(f"slow.remaining({key!r}), fast.check({key!r}, 100).remaining"), [0, 300])
            self.assertEqual(first(f"fast.remaining({key!r})"), 300)


class Leases(Reservations, ByUrl):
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

    def test_leases_that_the_older_release_has_reset_hold_and_free_nothing(self):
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


class InRedis(BucketViews, Leases, Processes):
    def new_store(self):
        return self.redis(self.time)[1]


class InPostgres(BucketViews, Leases, Processes):
    def new_store(self):
        return self.postgres(self.time)

    def join(self, *pythons):
        # The process that creates the tables logs a warning, so the first release does that in a process of its own.
        [creator] = super().join(pythons[0])
        creator.stop()
        return super().join(*pythons)


class InFile(BucketViews, ByUrl, Processes):
    def new_store(self):
        return f"file://{self.directory}/limits"


class InCluster(Beside, Processes):
    # A leader drops the shares of exited members in the first two. The sliding window keeps the fast bucket's key busy.
    RECYCLED = ("sliding 100/minute", "bucket 50 + 1/second; sliding 100/minute", "bucket 200 + 1/hour", "500/month")

    def join(self, *pythons):
        workers = [self.worker(self.clock(NOW + age_s), python) for age_s, python in enumerate(pythons)]
        self.cluster(*workers)
        for worker in workers:
            worker(API)
        self.assertEqual([worker("store.status().is_leader") for worker in workers], [True, False])
        return workers

    def test_counts_and_blocks_outlast_the_leader(self):
        for pythons in BOTH_ORDERS:
            with self.subTest(leader=pythons[0]):
                leader, follower = self.join(*pythons)
                leader("api.check('ada', 10), api.block('eve', seconds=3_600), store.leave(timeout=60)")
                found = follower("api.ready(60), api.remaining('ada'), api.peek('eve').blocked")
                self.assertEqual(found, [None, 190, True])

    def member(self, python, *others):
        """Starts a process that has the limits as `limits`. All members share one clock."""
        member = self.worker(self.time, python)
        self.time.set(self.time.now_s + 1)  # The process that starts first leads.
        addresses = [other("store.address") for other in others]
        member(f"(store := ratelimit.Cluster.join({addresses!r}, listen='127.0.0.1:0'))")
        member(f"(limits := [shared(text, name='api', store=store) for text in {self.RECYCLED!r}])[0].ready(60)")
        until(lambda: member("len(store.status().connected)") >= len(others))
        return member

    def take(self, member):
        self.assertEqual(member("[limit.allow('ada') for limit in limits]"), [True] * 4)

    def remaining(self, member):
        return member("[limit.remaining('ada') for limit in limits]")

    def recycle(self, pythons, *others):
        for python in pythons:
            worker = self.member(python, *others)
            self.assertEqual(worker("[limit.allow('ada', 10) for limit in limits]"), [True] * 4)
            self.assertTrue(worker("store.leave(timeout=60)"))
            worker.stop()

    def keep_busy(self, member):
        """Takes five permits in 150 seconds, so that a sweep finds the earlier ones spent."""
        for _ in range(5):
            self.time.set(self.time.now_s + 30)
            self.take(member)

    def test_counts_stay_exact_while_every_member_is_replaced_and_rolled_back(self):
        self.time = self.clock(NOW)
        members = []
        for _ in range(3):
            members.append(self.member(OLDER, *members))
        members[-1]("limits[3].block('eve', seconds=3_600)")
        total = 0
        # The oldest member leads, so each step replaces the leader.
        for python in [NEWER] * 3 + [OLDER] * 3:
            members.append(self.member(python, *members))
            for member in members:
                self.assertTrue(member("limits[3].allow('ada') and limits[3].charge('ada', 2).allowed"))
                total += 3
            leader = members.pop(0)
            self.assertEqual(leader("store.status().is_leader, store.leave(timeout=60)"), [True, True])
            leader.stop()
            for member in members:
                self.assertEqual(member("limits[3].usage('ada')[0].used, limits[3].peek('eve').blocked"), [total, True])
                self.assertEqual(member.warnings, [])

    def test_recycled_workers_count_once_under_leaders_of_both_releases(self):
        self.time = self.clock(NOW)
        leader, total = self.member(NEWER), 0
        for python in [OLDER, NEWER]:
            successor = self.member(python, leader)
            self.recycle([OLDER, NEWER], leader, successor)
            self.keep_busy(successor)
            self.recycle([OLDER, NEWER], leader, successor)
            self.assertTrue(leader("store.leave(timeout=60)"))
            total += 20 + 5 + 20
            # The last workers came a second apart, so the fast bucket has refilled one of their permits.
            self.assertEqual(self.remaining(successor), [100 - 22, 50 - 19, 200 - total, 500 - total])
            self.assertEqual(leader.warnings, [])
            leader = successor

    def test_a_paused_older_leader_brings_back_no_permit_twice(self):
        self.time = self.clock(NOW)
        older = self.member(OLDER)
        newer = self.member(NEWER, older)
        self.recycle([OLDER, NEWER], older, newer)
        worker = self.member(NEWER, older, newer)
        self.take(worker)
        older.process.send_signal(signal.SIGSTOP)
        until(lambda: newer("store.status().is_leader"))
        self.take(worker)
        self.assertTrue(worker("store.leave(timeout=60)"))
        # While a member may return, spent shares stay ten minutes longer.
        for _ in range(6):
            self.keep_busy(newer)
        older.process.send_signal(signal.SIGCONT)
        total = 20 + 2 + 30
        until(lambda: self.remaining(newer)[3] <= 500 - total)
        sliding, bucket, _, month = self.remaining(newer)
        self.assertEqual([sliding, bucket, month], [98, 49, 500 - total])


class InSwapStore(BucketViews, Reservations, Beside, Processes):
    def setUp(self):
        super().setUp()
        self.time = self.clock(NOW)

    def join(self, *pythons):
        workers = [self.worker(self.time, python) for python in pythons]
        for worker in workers:
            worker("__import__('os').environ.update(RATELIMIT_SQLITE='limits.db')")
            worker(f"(example := __import__('runpy').run_path({str(SQLITE_STORE)!r}))['create_table']()")
            worker(f"(store := example['store']), {API}")
        return workers

    def join_jobs(self, limit, lease_ms):
        workers = self.join(OLDER, NEWER)
        for worker in workers:
            worker(f"(jobs := Concurrency({limit}, lease_ms={lease_ms}, name='jobs', store=store)).ready(60)")
        return workers

    def clear(self, worker):
        """A swap store cannot list its keys."""
        worker("api.reset('ada'), api.reset('eve')")
