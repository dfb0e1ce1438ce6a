"""The recipes in examples/queues, on the real queues. Load may delay any step, so the tests assert order and counts."""

import os
import signal
import time
from collections import Counter

import redis_server
from deployments import CELERY, SLOTS, Deployment, Queue
from hosts import Host
from projects import EXAMPLES, Project, new_project

PER_SECOND = 20
BURST = 2
# Each slot can hold one request that has its permit but arrives late. One more allows for the rounding of times.
MAX_PEAK = BURST + PER_SECOND + SLOTS + 1


def delivered_after(host: Host, other: Host) -> int:
    """Counts the webhooks that a host got after the other's first."""
    return sum(arrival.at_s > other.arrivals[0].at_s for arrival in host.answered(200))


def report(run: Deployment, jobs: int) -> float:
    """Prints the figures for `-s`, and returns the starts per job."""
    starts_per_job = len(run.starts()) / jobs
    print(f"{run.queue.name}: {starts_per_job:.2f} starts per job, at most {run.busy.peak()} requests in a second")
    return starts_per_job


def test_a_backlog_keeps_the_limit_and_does_not_delay_another_host(on_both_queues):
    def scenario(queue: Queue, project: Project) -> None:
        jobs = 300
        run = Deployment(queue, project)
        run.start_workers()
        began_s = time.time()
        run.enqueue(run.busy, jobs)
        run.enqueue(run.quiet, 1)
        run.until_delivered(run.busy, jobs)
        run.until_delivered(run.quiet, 1)

        # If workers waited for permits, only the jobs in the other slots would follow.
        assert delivered_after(run.busy, run.quiet) > jobs / 5
        assert run.busy.peak() <= MAX_PEAK
        # It is 1 on an idle machine. Each stall makes some jobs overdue, and those start again.
        assert report(run, jobs) < 2.5
        first_turn_of_last_s = next(due_at_s for body, due_at_s in run.starts() if body == str(jobs - 1))
        assert first_turn_of_last_s > began_s + (jobs - BURST - 1) / PER_SECOND

    on_both_queues(scenario)


def test_jobs_keep_the_limit_after_the_workers_were_down(on_both_queues):
    def scenario(queue: Queue, project: Project) -> None:
        jobs = 120
        run = Deployment(queue, project)
        run.start_workers()
        run.enqueue(run.busy, jobs)
        run.stop_workers()
        time.sleep(jobs / PER_SECOND)  # All turns pass.
        run.start_workers()
        # This also shows that SIGTERM returns Celery's waiting tasks before the visibility timeout.
        run.until_delivered(run.busy, jobs)

        assert run.busy.peak() <= MAX_PEAK
        # It is 2 on an idle machine.
        assert report(run, jobs) < 4

    on_both_queues(scenario)


def test_old_and_new_workers_share_the_limit_while_a_deploy_lowers_the_rate(on_both_queues):
    def scenario(queue: Queue, project: Project) -> None:
        jobs_each = 40
        run = Deployment(queue, project)
        run.start_workers(count=1)
        old_producer = run.deploy({"PER_SECOND = 20": "PER_SECOND = 18"})
        run.start_workers(count=1)
        run.until(lambda: project.lines("ready").count("producer") == 2)
        began_s = time.time()
        run.run(*(f"enqueue {run.busy.url} old-{number}" for number in range(jobs_each)), producer=old_producer)
        run.enqueue(run.busy, jobs_each)
        run.until_delivered(run.busy, 2 * jobs_each)

        report(run, 2 * jobs_each)
        assert run.busy.peak() <= MAX_PEAK
        # The new producer's turns follow those of the old one.
        first_turns_s = dict(reversed(run.starts()))
        assert first_turns_s[str(jobs_each - 1)] > began_s + (2 * jobs_each - BURST - 1) / PER_SECOND

    on_both_queues(scenario)


def test_a_host_has_its_own_rate_and_forgets_its_turns_after_the_queue_is_emptied(on_both_queues):
    def scenario(queue: Queue, project: Project) -> None:
        run = Deployment(queue, project)
        old_producer = run.deploy({"slow.example.com": f"127.0.0.1:{run.busy.server_port}"})
        old_producer.kill()
        run.enqueue(run.busy, 300)  # A minute of turns, at this host's 5 a second
        run.start_workers(count=1)
        run.until_delivered(run.busy, 12)
        run.stop_workers()
        # The jobs that were overdue when the worker started show that `calls` has this rate too.
        assert run.busy.peak() <= BURST + 5 + 2 + 1

        run.run("empty", f"forget {run.busy.url}", f"enqueue {run.busy.url} new")
        enqueued_s = time.time()
        earlier_starts = len(run.starts())
        run.start_workers(count=1)
        run.until(lambda: "new" in run.busy.delivered())

        assert {body for body, _ in run.starts()[earlier_starts:]} == {"new"}
        # Without debt, a turn is at most one interval away.
        assert run.starts()[earlier_starts][1] < enqueued_s + 1 / 5

    on_both_queues(scenario)


def test_retry_after_pauses_all_tenants_of_that_host_and_no_other_host(on_both_queues):
    def scenario(queue: Queue, project: Project) -> None:
        jobs, tenants = 30, SLOTS + 1
        run = Deployment(queue, project)
        run.start_workers()
        run.busy.pause_s = 8
        run.enqueue(run.busy, jobs)
        run.until(lambda: run.busy.answered(429))
        run.enqueue(run.quiet, 1)
        run.run(*(f"enqueue {run.busy.url}tenant-{number} tenant-{number}" for number in range(tenants)))
        run.until_delivered(run.busy, jobs + tenants)
        run.until_delivered(run.quiet, 1)

        # A slot that gets a 429 stores the pause before it takes another job, also one of another tenant.
        assert len(run.busy.answered(429)) <= SLOTS
        assert delivered_after(run.busy, run.quiet) == jobs + tenants
        assert run.busy.peak() <= MAX_PEAK
        # Jobs that booked turns within the pause would start 20 times a second, which makes more than 6 each.
        assert report(run, jobs) < 5

    on_both_queues(scenario)


def test_jobs_outlast_an_outage_of_the_limiters_store_and_a_failed_request(on_both_queues):
    def scenario(queue: Queue, project: Project) -> None:
        jobs = 5
        broker = project.cleanup.enter_context(redis_server.running())
        run = Deployment(queue, project, broker.url)
        run.start_workers()
        project.redis.kill()
        run.enqueue(run.busy, jobs)
        # If denials counted as failures, the eleventh would end a job.
        run.until(lambda: run.busy.arrivals or max(Counter(body for body, _ in run.starts()).values(), default=0) > 11)
        assert run.busy.arrivals == []

        run.busy.fails = lambda body: all(arrival.body != body for arrival in run.busy.arrivals)
        project.redis.start()
        run.until_delivered(run.busy, jobs)
        assert len(run.busy.answered(500)) == jobs

    on_both_queues(scenario)


def test_celery_reads_past_a_backlog_at_a_high_rate():
    jobs = 2000
    with new_project() as project:
        project.copy(EXAMPLES / "celery_webhooks.py", {"PER_SECOND = 20": "PER_SECOND = 50"})
        run = Deployment(CELERY, project)
        run.start_workers(count=1)
        run.enqueue(run.busy, jobs)
        run.enqueue(run.quiet, 1)
        run.until_delivered(run.quiet, 1)

        # A worker that reads only as fast as it sends reaches the quiet host's task last.
        assert len(run.busy.delivered()) < 0.9 * jobs


def test_celery_sends_a_webhook_again_if_its_pool_process_is_killed():
    with new_project() as project:
        run = Deployment(CELERY, project)

        def kill_first_sender(_: str) -> bool:
            is_first = not run.busy.arrivals
            if is_first:
                os.kill(int(project.lines("pids")[-1]), signal.SIGKILL)
            return is_first

        run.busy.fails = kill_first_sender
        run.start_workers()
        run.enqueue(run.busy, 1)
        run.until_delivered(run.busy, 1)

        assert [arrival.status for arrival in run.busy.arrivals] == [500, 200]


def test_celery_postpones_a_task_whose_turn_is_beyond_the_longest_countdown():
    jobs = 60
    with new_project() as project:
        publish = "        self.signature_from_request("
        fail_once = "        if not os.path.exists(body): os.mkdir(body); raise OperationalError\n"
        edits = {"MAX_COUNTDOWN_S = 600": "MAX_COUNTDOWN_S = 1", publish: fail_once + publish}
        project.copy(EXAMPLES / "celery_webhooks.py", edits)
        run = Deployment(CELERY, project)
        run.start_workers()
        run.enqueue(run.busy, jobs)
        # No task is lost although the broker rejects its first postponement.
        run.until_delivered(run.busy, jobs)

        first_turns_s = dict(reversed(run.starts()))
        assert all(arrival.at_s > first_turns_s[arrival.body] - 0.3 for arrival in run.busy.arrivals)
