from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest
from deployments import BULLMQ, CELERY, Queue
from projects import Project, new_project

Scenario = Callable[[Queue, Project], None]


@pytest.fixture
def on_both_queues(subtests: pytest.Subtests) -> Callable[[Scenario], None]:
    """Runs a scenario for each queue in its own project. They run side by side, because they mostly wait."""

    def in_new_project(scenario: Scenario, queue: Queue) -> None:
        with new_project() as project:
            scenario(queue, project)

    def run(scenario: Scenario) -> None:
        with ThreadPoolExecutor() as threads:
            outcomes = {queue: threads.submit(in_new_project, scenario, queue) for queue in (BULLMQ, CELERY)}
        for queue, outcome in outcomes.items():
            with subtests.test(queue.name):
                outcome.result()

    return run
