"""A mock of OpenAI's chat completions that allows 200 requests in any 5 seconds, and sends its rate limit headers."""

import json
import math
import threading
import time
from collections import deque
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

LIMIT, WINDOW_S = 200, 5
COMPLETION = {
    "id": "1",
    "object": "chat.completion",
    "created": 0,
    "model": "mock",
    "choices": [{"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": "hello"}}],
    "usage": {"prompt_tokens": 1, "completion_tokens": 1, "total_tokens": 2},
}
DENIAL = {"error": {"message": "Rate limit reached", "type": "requests", "code": "rate_limit_exceeded"}}


class MockApi(ThreadingHTTPServer):
    """Listens on a free loopback port. It counts with a log of its own, not with the limiter under test."""

    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/v1"
        self.responses: list[tuple[float, int]] = []
        """The time and status of each response."""
        self._allowed: deque[float] = deque()
        self._lock = threading.Lock()

    def decide(self) -> tuple[int, dict[str, str]]:
        """Counts a request, and returns the status and headers of its response."""
        with self._lock:
            now = time.monotonic()
            while self._allowed and self._allowed[0] <= now - WINDOW_S:
                self._allowed.popleft()
            status = 200 if len(self._allowed) < LIMIT else 429
            if status == 200:
                self._allowed.append(now)
            self.responses.append((now, status))
            next_ms, full_ms = (math.ceil((self._allowed[at] + WINDOW_S - now) * 1000) for at in (0, -1))
            headers = {
                "x-ratelimit-limit-requests": str(LIMIT),
                "x-ratelimit-remaining-requests": str(LIMIT - len(self._allowed)),
                # OpenAI documents this as the time until the limit is back at its initial state.
                "x-ratelimit-reset-requests": f"{full_ms}ms" if full_ms < 1000 else f"{full_ms / 1000:g}s",
            }
        if status == 429:
            headers |= {"retry-after-ms": str(next_ms), "retry-after": str(math.ceil(next_ms / 1000))}
        return status, headers

    def handle_error(self, *_: object) -> None:
        """Ignores the connections that break when the clients are stopped."""


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: MockApi

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        status, headers = self.server.decide()
        body = json.dumps(COMPLETION if status == 200 else DENIAL).encode()
        self.send_response(status)
        for name, value in {**headers, "content-type": "application/json", "content-length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass
