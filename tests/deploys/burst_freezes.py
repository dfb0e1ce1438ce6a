"""A serverless function with the default options is frozen between its requests.

The store has to reply within the default deadline, so these are burst tests: they run alone.
"""

import os
import signal
import threading
import time

from serverless import CHECK, WithPostgres, WithRedis
from test_idle_connections import Idle


class Freezes(Idle):
    opens_with = "ratelimit.shared"
    thaws_in_outage = 1

    def check_after_freeze(self, frozen_s):
        """Returns who has decided. The request is there when the process thaws, so it races with the probe."""
        self.function.process.send_signal(signal.SIGSTOP)
        threading.Timer(frozen_s, self.function.process.send_signal, [signal.SIGCONT]).start()
        time.sleep(0.1)
        return self.function(CHECK)

    def test_the_first_call_after_a_thaw_goes_to_the_store(self):
        self.gateway.is_reachable = False
        self.gateway.forget_connections()
        self.assertEqual([self.function(CHECK) for _ in range(3)], ["local"] * 3)
        self.assertGreater(self.function("api.stats().failed"), 0)
        for _ in range(self.thaws_in_outage):
            self.assertNotEqual(self.check_after_freeze(2.6), "store", "the outage goes on")
        self.function.process.send_signal(signal.SIGSTOP)
        self.gateway.is_reachable = True
        self.assertEqual(self.check_after_freeze(2.6), "store")


class InRedis(Freezes, WithRedis):
    pass


class InPostgres(Freezes, WithPostgres):
    # By then, the pause before an unanswered login is replaced has outgrown a freeze.
    thaws_in_outage = 3

    def test_a_process_that_is_frozen_right_after_its_response_holds_no_lock(self):
        other, process = self.worker(), self.function.process
        other(f"(api := ratelimit.shared('1000/day', name='api', store={self.url!r})).ready(60)")
        for _ in range(60):
            print(
                f"api.peek('eve'), __import__('os').kill({process.pid}, {signal.SIGSTOP:d})",
                file=process.stdin,
                flush=True,
            )
            os.waitpid(process.pid, os.WUNTRACED)
            self.assertEqual(other(CHECK), "store")
            process.send_signal(signal.SIGCONT)
            process.stdout.readline()
