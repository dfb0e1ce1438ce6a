"""A rolling deploy from the last release: all of earlier_release.py, and the formats that only later releases have."""

import signal

import earlier_release
from earlier_release import API, NEWER, NOW, OLDER, Beside
from processes import HERE, Processes, until

SQLITE_STORE = HERE.parents[1] / "examples/own-database/sqlite_store.py"


class Reservations:
    """Both releases have lease IDs. `join_jobs` returns an older and a newer process."""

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


class InRedis(BucketViews, Reservations, earlier_release.InRedis):
    pass


class InPostgres(BucketViews, Reservations, earlier_release.InPostgres):
    pass


class InFile(BucketViews, earlier_release.InFile):
    pass


class InCluster(earlier_release.InCluster):
    # A leader drops the shares of exited members in the first two. The sliding window keeps the fast bucket's key busy.
    RECYCLED = ("sliding 100/minute", "bucket 50 + 1/second; sliding 100/minute", "bucket 200 + 1/hour", "500/month")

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
