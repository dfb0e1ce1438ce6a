"""The incidents of test_wrong_clocks.py in a cluster.

They depend on which process leads. A leader that stalls for half a second is replaced, and no option changes that. So
these are burst tests: they run alone.
"""

import signal

from processes import Processes, until
from test_wrong_clocks import API, BEHIND, CLAMPED, LAST_MONTH, NOW, YEAR


class InCluster(Processes):
    def setUp(self):
        super().setUp()
        self.leader, self.follower = self.worker(self.clock(NOW - 1)), self.worker(self.clock(NOW))
        self.cluster(self.leader, self.follower)
        self.follower(API)

    def test_a_leader_that_was_in_next_year_freezes_no_key(self):
        self.follower("api.check('ada')")
        self.leader.clock.set(NOW + YEAR)
        self.follower("api.ready(60), api.check('ada', 5)")
        self.leader.clock.set(NOW)
        self.assertEqual(self.follower("api.check('ada').retry_after_ms"), 60_000)
        self.assertEqual(self.follower("api.check('bob').at_ms"), NOW * 1_000)
        until(lambda: self.leader.warned(CLAMPED) == 1)
        # The next leader has only the follower's own copy.
        self.follower.clock.set(NOW + 61)
        self.leader.process.kill()
        self.assertEqual(self.follower("api.ready(60), api.remaining('ada'), api.allow('ada', 5)"), [None, 5, True])

    def test_a_clock_step_and_a_pause_keep_the_usage_of_a_member_that_left(self):
        address = self.leader("store.address")
        leaver = self.worker(self.clock(NOW))
        leaver(f"(store := ratelimit.Cluster.join([{address!r}], listen='127.0.0.1:0')), {API}.ready(60)")
        self.assertTrue(leaver("api.charge('ada', 40), api.charge('bob', 40), store.leave(timeout=60)")[-1])
        leaver.stop()
        used = "api.ready(60) or [api.usage(key)[1].used for key in ('ada', 'bob')]"
        self.leader.clock.set(NOW + 1)
        self.assertEqual(self.follower(used), [40, 40])
        self.leader.process.send_signal(signal.SIGSTOP)
        until(lambda: self.follower("store.status().is_leader"))
        self.follower("api.reset('bob'), api.check('bob'), api.check('ada')")
        self.leader.process.send_signal(signal.SIGCONT)
        until(lambda: not self.follower("api.peek('ada').degraded"))
        until(lambda: self.follower(used) == [41, 1])

    def test_a_leader_in_last_month_keeps_this_month(self):
        self.follower("api.charge('ada', 100)")
        self.leader(f"{API}.check('own')")
        self.leader.clock.set(NOW + 60)
        self.follower("api.ready(60), api.check('starts a sweep')")
        self.leader.clock.set(LAST_MONTH)
        self.assertEqual([self.leader("api.allow('ada')"), self.follower("api.allow('ada')")], [False, False])
        self.follower("api.charge('bob', 100)")
        until(lambda: self.leader.warned(BEHIND) == 1)
        self.leader.clock.set(NOW + 3_600)
        self.follower("api.ready(60)")
        self.assertEqual(self.follower("[api.usage(key)[1].used for key in ('ada', 'bob')]"), [100, 100])
