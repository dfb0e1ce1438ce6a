"""A host that receives webhooks, and records when each arrives."""

import bisect
import math
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


@dataclass(frozen=True)
class Arrival:
    at_s: float
    body: str
    status: int


class Host(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/"
        self.arrivals: list[Arrival] = []
        self.fails: Callable[[str], bool] = lambda body: False
        """Whether to answer this webhook with a 500."""
        self.pause_s = 0
        """The length of a pause that begins with the next request."""
        self._paused_until_s = 0.0
        self._lock = threading.Lock()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def receive(self, body: str) -> tuple[int, int]:
        """Returns the status, and the seconds for `Retry-After`."""
        with self._lock:
            now_s = time.time()
            if self.pause_s:
                self._paused_until_s = now_s + self.pause_s
                self.pause_s = 0
            if now_s < self._paused_until_s:
                status = 429
            elif self.fails(body):
                status = 500
            else:
                status = 200
            self.arrivals.append(Arrival(now_s, body, status))
            return status, math.ceil(self._paused_until_s - now_s)

    def answered(self, status: int) -> list[Arrival]:
        return [arrival for arrival in self.arrivals if arrival.status == status]

    def delivered(self) -> set[str]:
        return {arrival.body for arrival in self.answered(200)}

    def peak(self) -> int:
        """Returns the most requests that arrived within any one second."""
        times_s = [arrival.at_s for arrival in self.arrivals]
        return max(bisect.bisect_left(times_s, at_s + 1) - index for index, at_s in enumerate(times_s))


class Handler(BaseHTTPRequestHandler):
    server: Host

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"])).decode()
        status, retry_after_s = self.server.receive(body)
        self.send_response_only(status)
        if status == 429:
            self.send_header("retry-after", str(retry_after_s))
        self.send_header("content-length", "0")
        self.end_headers()
