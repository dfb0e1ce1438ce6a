"""Jobs cost their true amount although their store restarts under traffic, with the default options.

Each job has its own key, takes an estimate of 1,000, and settles at 10 or 1,500 while later jobs run. A worker then
prints the key, who granted the estimate, and the cost. So jobs start before, during and after the outage, and end in
the same or the next of these phases.
"""

import shutil
import signal
import subprocess
import sys
import time

import ratelimit
from processes import HERE, Processes, redis_server

LOOPS, OPEN_JOBS = 4, 10
# Nobody knows what became of a request on a connection that breaks. While a server shuts down, a loop can lose a few.
MAX_IN_DOUBT = 3 * LOOPS


class StoreRestarts(Processes):
    def test_python_and_redis(self):
        self.restart_redis([sys.executable, HERE / "jobs/jobs.py"])

    def test_python_and_postgres(self):
        self.restart_postgres([sys.executable, HERE / "jobs/jobs.py"])

    def test_node_and_redis(self):
        self.restart_redis(self.node())

    def test_node_and_postgres(self):
        self.restart_postgres(self.node())

    def node(self):
        (self.directory / "node_modules").symlink_to(HERE.parents[1] / "node/test/node_modules")
        return ["node", shutil.copy(HERE / "jobs/jobs.mjs", self.directory)]

    def restart_redis(self, command):
        # The server loads its snapshot slowly, and answers LOADING meanwhile.
        slowly = ["--key-load-delay", "3000", "--loading-process-events-interval-bytes", "1024"]
        server = self.stack.enter_context(redis_server.running("--save", "3600", "1", *slowly))
        self.run_jobs(command, server.url, lambda: (server.process.terminate(), server.process.wait()), server.start)

    def restart_postgres(self, command):
        from postgres import running

        server = self.stack.enter_context(running("fsync=off"))
        self.run_jobs(command, server.url, lambda: server.stop(signal.SIGINT), lambda: server.start("fsync=off"))

    def run_jobs(self, command, url, stop, start):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        worker = self.start([*command, url, str(LOOPS), str(OPEN_JOBS)], None, **pipes)
        costs = {}

        def read_job():
            key, *rest = worker.stdout.readline().split()
            if rest:
                costs[key] = int(rest[1])
            return rest[0] if rest else key

        def wait_for(event, count):
            give_up = time.monotonic() + 60
            while count:
                self.assertLess(time.monotonic(), give_up, f"too few lines with {event}")
                count -= read_job() == event

        wait_for("store", 100)
        stop()
        wait_for("local", 100)
        start()
        wait_for("store", 50)
        print(file=worker.stdin, flush=True)
        wait_for("done", 1)

        tokens = ratelimit.shared("sliding 100000/day by hour", name="tokens", store=url, deadline_ms=60_000)

        # A job in doubt has only its estimate, only its excess, or neither. Nothing counts twice.
        def unexplained(wrong):
            return {key: used for key, used in wrong.items() if used not in (0, 1000, costs[key] - 1000)}

        # A queued charge is resent in parts, so a key can have only half of it for a moment.
        wrong, give_up = dict.fromkeys(costs), time.monotonic() + 60
        while (len(wrong) > MAX_IN_DOUBT or unexplained(wrong)) and time.monotonic() < give_up:
            time.sleep(0.25)
            wrong = {key: used for key, cost in costs.items() if (used := tokens.usage(key)[0].used) != cost}
        self.assertLessEqual(len(wrong), MAX_IN_DOUBT, wrong)
        self.assertEqual(unexplained(wrong), {})
