"""A rolling deploy from the last release: all of earlier_release.py, and the formats that only later releases have."""

import earlier_release
from earlier_release import API, NEWER, NOW, OLDER, Beside
from processes import HERE, Processes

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
    pass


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
