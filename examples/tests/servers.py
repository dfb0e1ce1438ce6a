"""Runs a service of examples/ruby, php or luajit as its README says, and sends it requests.

servers.py NAME

A copy of the folder has a free port, no earlier counts, a higher limit and a long deadline.
"""
# ruff: noqa: S101, S603

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http.client import HTTPConnection
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import manual
from ports import free_port

EXAMPLES = Path(__file__).resolve().parents[1]
LIMIT = 200
# On a busy machine, a worker can hold the file's lock for longer than the default deadline.
DEADLINE_MS = 60_000


def copy(name: str, folder: Path, port: int) -> Path:
    """Copies a service into the folder, changed as above."""
    made = folder / name
    shutil.copytree(EXAMPLES / name, made, ignore=shutil.ignore_patterns("tests", "temp", "limits"))
    for path in made.iterdir():
        text = path.read_text().replace("8080", str(port)).replace("5/minute", f"{LIMIT}/minute")
        text = text.replace("name: 'page',", f"name: 'page', deadlineMs: {DEADLINE_MS},")
        text = text.replace('name = "page",', f'name = "page", deadline_ms = {DEADLINE_MS},')
        path.write_text(text)
    # nginx changes the user of its workers.
    folder.chmod(0o777)
    return made


def listens(port: int) -> bool:
    with socket.socket() as attempt:
        return attempt.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def serve(name: str) -> Iterator[int]:
    """Runs a service with the command in its README. Returns its port."""
    port = free_port()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as temporary:
        service = copy(name, Path(temporary), port)
        command = manual.page(service / "README.md").block("sh")
        # The workers of nginx cannot read the installed library if the checkout is in a private directory.
        prefix = shutil.copytree(os.environ["RATELIMIT_PREFIX"], Path(temporary, "prefix"), symlinks=True)
        env = {**os.environ, "RATELIMIT_PREFIX": str(prefix)}
        with Path(temporary, "log").open("w+") as log:
            shell = ["bash", "-c", command.strip()]
            process = subprocess.Popen(shell, cwd=service, env=env, stdout=log, stderr=log, start_new_session=True)
            try:
                deadline = time.monotonic() + 60
                while not listens(port):
                    assert time.monotonic() < deadline, f"the service does not listen: {command}"
                    time.sleep(0.05)
                yield port
            except BaseException:
                log.seek(0)
                print(log.read()[-5000:], file=sys.stderr)
                raise
            finally:
                os.killpg(process.pid, signal.SIGTERM)
                process.wait()


def get(port: int, accept: str = "*/*") -> tuple[int, dict[str, str], str]:
    """Returns status, fields and body of a response."""
    connection = HTTPConnection("127.0.0.1", port, timeout=30)
    connection.request("GET", "/", headers={"accept": accept})
    response = connection.getresponse()
    fields = {name.lower(): value for name, value in response.getheaders()}
    body = response.read().decode()
    connection.close()
    return response.status, fields, body


def expect(expected: object, got: object) -> None:
    assert got == expected, f"expected {expected!r}, got {got!r}"


def main(name: str) -> None:
    with serve(name) as port, ThreadPoolExecutor(8) as pool:
        status, fields, _ = get(port)
        expect((200, f'"default";a={LIMIT - 1};w=60;r={LIMIT - 1};t=60'), (status, fields.get("ratelimit")))
        answers = list(pool.map(get, [port] * (LIMIT + 50)))
        plain = get(port, "text/plain")
    passed = [body for status, _, body in answers if status == 200]
    refused = [(fields, body) for status, fields, body in answers if status == 429]
    expect((LIMIT - 1, 51), (len(passed), len(refused)))
    for fields, body in refused:
        wait = fields["retry-after"]
        expect(f'"default";q={LIMIT};w=60', fields["ratelimit-policy"])
        expect(f'"default";a=0;w={wait};r=0;t={wait}', fields["ratelimit"])
        expect("application/problem+json", fields["content-type"])
        expect("no-store", fields["cache-control"])
        expect(["default"], json.loads(body)["violated-policies"])
    expect((429, "text/plain; charset=utf-8"), (plain[0], plain[1]["content-type"]))
    # The pages of PHP and nginx print the process that served them.
    assert len(set(passed)) > 1 or name == "ruby", "one process served all requests"
    print(f"server: {LIMIT} of {len(answers) + 2} requests passed")


if __name__ == "__main__":
    main(*sys.argv[1:])
