"""Follows docs/guides/job-queues.md with its own files and commands, on free ports."""

import re
import subprocess

import manual
from deployments import CELERY, Queue
from guides import changed
from ports import free_port
from projects import EXAMPLES, PATIENCE_S, Project, new_project
from tools import ROOT

PAGE = manual.page("docs/guides/job-queues.md")
PRINTED = re.compile(r"\d\d:\d\d:\d\d\.\d{3} (busy \d+|quiet)")


def save_files(project: Project) -> None:
    ports = {"8001": str(free_port()), "8002": str(free_port())}
    project.copy(EXAMPLES / "receiver.py", ports)
    project.copy(EXAMPLES / "receiver.ts", ports)
    project.write("send.py", changed(PAGE.block("python"), ports))
    project.write("send.ts", changed(PAGE.block("ts", "new Queue"), ports))
    project.write("worker.ts", PAGE.block("ts", "new Worker"))


def test_the_receiver_prints_every_webhook(on_both_queues):
    def scenario(queue: Queue, project: Project) -> None:
        save_files(project)
        receiver, worker, send = PAGE.section(f"Send webhooks with {queue.name}").block("sh", "receiver").splitlines()
        # By default Celery starts a process for each CPU.
        running = project.start(f"{worker} --concurrency 2" if queue is CELERY else worker)
        project.start(receiver, output="received")
        project.until(lambda: project.lines("received"))
        if queue is CELERY:
            project.until(lambda: any(line.endswith(" ready.") for line in project.lines("log")))
        assert project.start(send).wait(PATIENCE_S) == 0

        expected = {"quiet", *(f"busy {number}" for number in range(100))}
        project.until(lambda: expected <= {line.partition(" ")[2] for line in project.lines("received")})
        for line in [*project.lines("received")[1:], *PAGE.block("text").splitlines()]:
            assert PRINTED.fullmatch(line)

        running.terminate()
        assert running.wait(PATIENCE_S) == 0

    on_both_queues(scenario)


def test_strict_typescript_accepts_the_page_and_the_examples():
    with new_project() as project:
        save_files(project)
        flags = """--noEmit --strict --exactOptionalPropertyTypes --skipLibCheck --module nodenext --target esnext
            --types node --allowImportingTsExtensions --erasableSyntaxOnly --verbatimModuleSyntax --ignoreConfig"""
        compiler = ROOT / "node/test/node_modules/typescript/bin/tsc"
        files = ["receiver.ts", "send.ts", "worker.ts"]
        subprocess.run(["node", compiler, *flags.split(), *files], cwd=project.directory, check=True)
