"""Real servers with a `cluster://` URL and the examples' shutdown code keep their counts over rolling restarts."""

import http.client
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from contextlib import closing, suppress
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import manual
from ports import free_port

LEAVING = manual.page("docs/reference/cluster.md").section("Leaving")
EXAMPLES = manual.ROOT / "examples/cluster-shutdown"
WAIT_S = 120
READY = "ready to serve"

# Discovery has a fixed timeout, which a busy machine can exceed. So a process waits for a mark of its predecessor.
PYTHON_START = f"""
import os, time
from ratelimit import shared

options = dict(store=os.environ["LIMITS"], on_store_error="local", deadline_ms=60_000)
marks, generation = shared("sliding 1/day", name="marks", **options), int(os.environ["GENERATION"])
while generation > 0 and marks.remaining(str(generation - 1)) > 0:
    time.sleep(0.01)
marks.check(str(generation))
print("{READY}", flush=True)
"""

FASTAPI = f"""{(EXAMPLES / "fastapi_app.py").read_text()}{PYTHON_START}
from ratelimit.web import RateLimitMiddleware

app.add_middleware(RateLimitMiddleware, limit="sliding 10/day", name="api", **options)
app.get("/")(lambda: "hello")
application = app
"""

# Its handler would not run beside `lifespan=`.
FASTAPI_WITH_EVENTS = f"""{PYTHON_START}
from fastapi import FastAPI
from ratelimit import Cluster
from ratelimit.web import RateLimitMiddleware

application = FastAPI()
application.add_middleware(RateLimitMiddleware, limit="sliding 10/day", name="api", **options)
application.get("/")(lambda: "hello")

@application.on_event("shutdown")
def shut_down():
    {LEAVING.inline("Cluster.leave_all()")}
"""

DJANGO = f"""{PYTHON_START}
from django.conf import settings
from django.http import HttpResponse
from django.urls import path
from ratelimit.web import RateLimit

settings.configure(ROOT_URLCONF=__name__)
limit = RateLimit("sliding 10/day", name="api", **options)
urlpatterns = [path("", limit.django(lambda request: HttpResponse()))]
{(EXAMPLES / "django_asgi.py").read_text()}
"""

EXPRESS = f"""{(EXAMPLES / "leave-on-sigterm.mjs").read_text()}
import express from "express";
import {{ shared }} from "ratelimit-rs";
import {{ rateLimit }} from "ratelimit-rs/express";

const options = {{ store: process.env.LIMITS, onStoreError: "local", deadlineMs: 60_000 }};
const marks = shared("sliding 1/day", {{ name: "marks", ...options }});
const generation = Number(process.env.GENERATION);
while (generation > 0 && (await marks.remaining(String(generation - 1))) > 0) await sleep(10);
await marks.check(String(generation));

const app = express();
app.get("/endless", (request, response) => response.write("hello"));
app.get("/", rateLimit("sliding 10/day", {{ name: "api", ...options }}), (request, response) => response.end());
leaveOnSigterm(app.listen(process.env.PORT, "127.0.0.1"));
console.log("{READY}");
"""


class Server:
    def __init__(self, command, directory, environment):
        self.port = free_port()
        self.log = directory / f"{self.port}.log"
        environment = {**os.environ, **environment, "PORT": str(self.port), "UVICORN_PORT": str(self.port)}
        with self.log.open("w") as output:
            self.process = subprocess.Popen(
                command, cwd=directory, env=environment, stdout=output, stderr=output, start_new_session=True
            )

    def wait_for(self, workers):
        end = time.monotonic() + WAIT_S
        while self.log.read_text().count(READY) < workers or not self.is_listening():
            if self.process.poll() is not None or time.monotonic() > end:
                raise AssertionError(f"the server did not start:\n{self.log.read_text()}")
            time.sleep(0.05)

    def is_listening(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def request(self, path):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=WAIT_S)
        connection.request("GET", path)
        return connection

    def status(self):
        with closing(self.request("/")) as connection:
            return connection.getresponse().status

    def stop(self):
        self.process.terminate()
        self.process.wait(WAIT_S)

    def kill(self):
        if self.process.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()


class RollingRestarts(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)
        self.url = f"cluster://?listen=127.0.0.1:{free_port()}&name={self.directory.name}"

    def start(self, command, generation, workers=1):
        server = Server(command, self.directory, {"LIMITS": self.url, "GENERATION": str(generation)})
        self.addCleanup(server.kill)
        server.wait_for(workers)
        return server

    def assert_exactly_the_limit_passes(self, command, workers=1):
        old, statuses = None, []
        for generation in range(4):
            new = self.start(command, generation, workers)
            if old is not None:
                old.stop()
            statuses += [new.status() for _ in range(3)]
            old = new
        self.assertEqual(statuses, [200] * 10 + [429] * 2, old.log.read_text())

    def uvicorn(self, program, *flags):
        (self.directory / "service.py").write_text(program)
        return [sys.executable, "-m", "uvicorn", "service:application", *flags]

    def express(self):
        (self.directory / "service.mjs").write_text(EXPRESS)
        (self.directory / "node_modules").symlink_to(manual.ROOT / "node/test/node_modules")
        return ["node", "service.mjs"]

    def test_fastapi_on_uvicorn(self):
        self.assert_exactly_the_limit_passes(self.uvicorn(FASTAPI))

    def test_fastapi_on_uvicorn_with_workers(self):
        command = self.uvicorn(FASTAPI, "--workers=2", f"--timeout-worker-healthcheck={WAIT_S}")
        self.assert_exactly_the_limit_passes(command, workers=2)

    def test_fastapi_with_a_shutdown_handler(self):
        command = self.uvicorn(FASTAPI_WITH_EVENTS)
        old = self.start(command, 0)
        self.assertEqual([old.status() for _ in range(10)], [200] * 10)
        new = self.start(command, 1)
        old.stop()
        self.assertEqual(new.status(), 429)

    def test_django_on_uvicorn(self):
        self.assert_exactly_the_limit_passes(self.uvicorn(DJANGO))

    def test_express(self):
        self.assert_exactly_the_limit_passes(self.express())

    def test_express_leaves_despite_an_endless_response(self):
        command = self.express()
        old = self.start(command, 0)
        self.assertEqual([old.status() for _ in range(10)], [200] * 10)
        new = self.start(command, 1)
        with closing(old.request("/endless")) as connection, connection.getresponse():
            old.stop()
        self.assertEqual(new.status(), 429)
