"""A mock language model API with a limit of 60,000 tokens per minute: `python mock_api.py [PORT]`.

POST /chat      takes {"prompt": ...} and returns {"text": ..., "usage": {"total_tokens": 500}}, or 429 with Retry-After
POST /overload  takes {"retry_after": SECONDS}; the next chat, and only that one, gets 429 with it
GET  /usage     returns {"answered": ..., "refused": ..., "used": ..., "offered": ...}: the number of chats by outcome,
                the tokens that they used, and the tokens that the limit made available between the first and last chat
"""

import json
import math
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

CAPACITY = 60_000
TOKENS_A_SECOND = 1_000
TOKENS_A_CHAT = 500


class Account:
    """The provider's own token bucket."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.usage: dict[str, float] = {"answered": 0, "refused": 0, "used": 0, "offered": CAPACITY}
        self.overload_s = 0
        self._level: float = CAPACITY
        self._last: float | None = None

    def take(self) -> int:
        """Charges one chat. Returns 0, or the seconds to wait if it is denied."""
        now = time.monotonic()
        refill = (now - (self._last or now)) * TOKENS_A_SECOND
        self._last, self._level = now, min(CAPACITY, self._level + refill)
        self.usage["offered"] += refill
        wait_s = max(self.overload_s, math.ceil((TOKENS_A_CHAT - self._level) / TOKENS_A_SECOND))
        self.overload_s = 0
        self.usage["refused" if wait_s else "answered"] += 1
        if not wait_s:
            self._level -= TOKENS_A_CHAT
            self.usage["used"] += TOKENS_A_CHAT
        return wait_s


account = Account()


class Api(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        with account.lock:
            self.answer(*((200, account.usage) if self.path == "/usage" else (404, {})))

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["content-length"])))
        with account.lock:
            if self.path == "/overload":
                account.overload_s = body["retry_after"]
                self.answer(200, {})
            elif self.path != "/chat":
                self.answer(404, {})
            elif wait_s := account.take():
                self.answer(429, {"error": "rate limit reached"}, wait_s)
            else:
                self.answer(200, {"text": body["prompt"].upper(), "usage": {"total_tokens": TOKENS_A_CHAT}})

    def answer(self, status: int, data: object, wait_s: int = 0) -> None:
        body = json.dumps(data).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        if wait_s:
            self.send_header("retry-after", str(wait_s))
        self.end_headers()
        self.wfile.write(body)

    def log_request(self, *_: Any, **__: Any) -> None:
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128


if __name__ == "__main__":
    with Server(("127.0.0.1", int(sys.argv[1]) if sys.argv[1:] else 0), Api) as server:
        print(f"http://127.0.0.1:{server.server_port}", flush=True)
        server.serve_forever()
