"""A mock of OpenAI's and Anthropic's APIs, with the token buckets and headers of their pages "Rate limits"."""

import json
import math
import random
import threading
import time
from dataclasses import dataclass
from datetime import datetime, timezone
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

LATENCY_S = (0.1, 0.5)
REPLY = {
    "choices": [{"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": "hello"}}],
    "content": [{"type": "text", "text": "hello"}],
}
DENIAL = {"type": "error", "error": {"type": "rate_limit_error", "message": "Rate limit reached"}}


@dataclass
class Bucket:
    """Refills continuously, from empty to full in a minute. It starts empty, so that no burst counts as capacity."""

    limit: int
    level: float = 0
    used: int = 0

    def seconds_until(self, level: float) -> float:
        return (level - self.level) * 60 / self.limit


class MockApi(ThreadingHTTPServer):
    """Listens on a free loopback port. It counts with buckets of its own, not with the limiter under test."""

    request_queue_size = 128

    def __init__(self, vendor: str, limits: dict[str, int]) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.vendor = vendor
        self.buckets = {unit: Bucket(limit) for unit, limit in limits.items()}
        self.statuses: list[int] = []
        self.refilled_at = time.monotonic()
        self._lock = threading.Lock()

    def decide(self, tokens: int) -> tuple[int, dict[str, str]]:
        """Counts a request, and returns the status and headers of its response."""
        costs = {"requests": 1, "tokens": tokens}
        with self._lock:
            now = time.monotonic()
            for bucket in self.buckets.values():
                bucket.level = min(bucket.limit, bucket.level + (now - self.refilled_at) * bucket.limit / 60)
            self.refilled_at = now
            wait_s = max(bucket.seconds_until(costs[unit]) for unit, bucket in self.buckets.items())
            status = 429 if wait_s > 0 else 200
            self.statuses.append(status)
            headers: dict[str, str] = {}
            for unit, bucket in self.buckets.items():
                if status == 200:
                    bucket.level -= costs[unit]
                    bucket.used += costs[unit]
                headers |= (openai_headers if self.vendor == "openai" else anthropic_headers)(unit, bucket)
        # Not every 429 of the real APIs states a wait.
        if status == 429 and random.random() < 0.5:
            headers["retry-after"] = str(math.ceil(wait_s))
            if self.vendor == "openai":
                headers["retry-after-ms"] = str(math.ceil(wait_s * 1000))
        return status, headers

    def handle_error(self, *_: object) -> None:
        """Ignores the connections that break when the clients are stopped."""


def openai_headers(unit: str, bucket: Bucket) -> dict[str, str]:
    minutes, ms = divmod(math.ceil(bucket.seconds_until(bucket.limit) * 1000), 60_000)
    reset = f"{minutes}m{ms / 1000:g}s" if minutes else f"{ms / 1000:g}s" if ms >= 1000 else f"{ms}ms"
    values = {"limit": bucket.limit, "remaining": int(bucket.level), "reset": reset}
    return {f"x-ratelimit-{name}-{unit}": str(value) for name, value in values.items()}


def anthropic_headers(unit: str, bucket: Bucket) -> dict[str, str]:
    full = datetime.fromtimestamp(math.ceil(time.time() + bucket.seconds_until(bucket.limit)), timezone.utc)
    remaining = round(int(bucket.level), -3 if unit == "tokens" else 0)
    values = {"limit": bucket.limit, "remaining": remaining, "reset": f"{full:%Y-%m-%dT%H:%M:%SZ}"}
    return {f"anthropic-ratelimit-{unit}-{name}": str(value) for name, value in values.items()}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: MockApi

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["content-length"])))
        status, headers = self.server.decide(request["max_tokens"])
        if status == 200:
            time.sleep(random.uniform(*LATENCY_S))
        body = json.dumps(REPLY if status == 200 else DENIAL).encode()
        self.send_response(status)
        for name, value in {**headers, "content-type": "application/json", "content-length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass
