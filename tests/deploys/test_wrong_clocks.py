"""The incidents that a wrong clock causes: what is kept, who waits, and what the log says."""

from processes import Processes, seconds, until

NOW, DAY, YEAR = seconds("2027-02-10 12:00:00"), 86_400, 365 * 86_400
LAST_MONTH = NOW - 20 * DAY
API = "(api := shared('sliding 5/minute; 100/month', name='api', store=store))"
CLAMPED, BEHIND = "a clock was wrong", "has a clock that is behind"


class InRedis(Processes):
    def service(self, url):
        worker = self.worker(self.clock(NOW))
        worker(f"(store := {url!r}), {API}.ready(60)")
        return worker

    def test_a_key_from_next_year_keeps_its_counts_and_waits_as_its_policy_says(self):
        clock = self.clock(NOW + YEAR)
        server, url = self.redis(clock)
        worker = self.service(url)
        worker("api.check('ada', 5), api.block('eve', seconds=2 * 86_400)")
        clock.set(NOW)
        [name] = server.keys("*{ada}")
        stored = server.dump(name), server.pttl(name)
        self.assertEqual(worker("api.peek('ada').retry_after_ms, api.usage('ada')[1].used"), [60_000, 5])
        self.assertEqual((server.dump(name), server.pttl(name)), stored, "a read writes nothing")
        self.assertEqual(worker("api.check('ada').retry_after_ms"), 60_000)
        self.assertLess(server.ttl(name), 19 * DAY, "a denial stores the clamped key, to expire with this month")
        self.assertEqual(worker("api.check('eve').retry_after_ms"), 366 * DAY * 1_000)
        self.assertEqual((worker.warned(CLAMPED), worker.warned(BEHIND)), (1, 0))

    def test_a_failover_to_a_replica_in_last_month_keeps_this_month(self):
        primary, url = self.redis(self.clock(NOW))
        clock = self.clock(LAST_MONTH)
        replica, replica_url = self.redis(clock, "--replicaof", "127.0.0.1", url.rsplit(":", 1)[1])
        self.service(url)("api.charge('ada', 100)")
        until(lambda: replica.keys("*{ada}"))
        primary.shutdown()
        replica.replicaof("no", "one")
        worker = self.service(replica_url)
        self.assertFalse(worker("api.allow('ada')"))
        self.assertEqual((worker.warned(CLAMPED), worker.warned(BEHIND)), (0, 1))
        clock.set(NOW + 3_600)
        self.assertEqual(worker("api.usage('ada')[1].used"), 100)


class InFile(Processes):
    def service(self, clock):
        worker = self.worker(clock)
        worker(f"(store := 'file://{self.directory}/limits'), {API}")
        return worker

    def test_a_start_in_last_month_costs_only_the_counts_of_keys_that_it_writes(self):
        for now_s, calls, used in [
            (NOW, "[api.charge(key, 100) for key in 'abc']", [100, 100, 100]),
            (LAST_MONTH, "api.check('a'), api.peek('b')", [100, 100, 100]),
            (NOW + 60, "None", [0, 100, 100]),
        ]:
            worker = self.service(self.clock(now_s))
            worker(calls)
            self.assertEqual(worker("[api.usage(key)[1].used for key in 'abc']"), used)
            self.assertEqual(worker.warned(CLAMPED), now_s == LAST_MONTH)
            worker.stop()

    def test_a_full_file_evicts_keys_from_next_year_unless_they_are_blocked_or_hold_a_month(self):
        for limit, expected in [("5/day", ["allowed", True]), ("5/month", ["saturated", True])]:
            opened = f"(api := shared({limit!r}, name='full', store='file://{self.directory}', max_identities=2))"
            ahead = self.worker(self.clock(NOW + YEAR))
            ahead(f"{opened}.check('ada'), api.block('eve', seconds=1)")
            ahead.stop()
            worker = self.worker(self.clock(NOW))
            self.assertEqual(worker(f"{opened}.check('bob').kind, api.peek('eve').blocked"), expected)
            self.assertEqual(worker.warned(CLAMPED), expected[0] == "allowed")

    def test_a_change_of_the_system_time_is_reported_until_a_restart(self):
        clock, advice = self.clock(LAST_MONTH), "behind the system's; to adopt the system time, stop all processes"
        running = self.service(clock)
        self.assertEqual(running.warned(advice), 0)
        clock.set(NOW)
        joining = self.service(clock)
        self.assertEqual(joining.warned(advice), 1)
        until(lambda: running("api.check('ada')") and running.warned(advice) == 1)
        running.stop()
        joining.stop()
        restarted = self.service(clock)
        self.assertEqual((restarted("api.check('ada').at_ms // 3_600_000"), restarted.warnings), (NOW // 3_600, []))
