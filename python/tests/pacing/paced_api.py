"""A server on loopback for the paced clients. It records requests, and answers as OpenAI's and Anthropic's APIs do."""

import json
import os
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

COMPLETION = {
    "choices": [{"message": {"content": "hello"}}],
    "content": [{"type": "text", "text": "hello"}],
    "usage": {"total_tokens": 500},
}
EVENTS = [
    {"type": "message_start", "message": {"role": "assistant", "content": [], "usage": {}}},
    {"type": "content_block_start", "index": 0, "content_block": {"type": "text", "text": ""}},
    {"type": "content_block_delta", "index": 0, "delta": {"type": "text_delta", "text": "hello"}},
    {"type": "message_stop"},
]


class Api(ThreadingHTTPServer):
    """Sends the queued `replies`, each a status and headers, and then 200. Status 0 closes the connection."""

    request_queue_size = 256

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.key = f"127.0.0.1:{self.server_port}"
        self.url = f"http://{self.key}"
        self.replies: list[tuple[int, dict[str, str]]] = []
        self.paths: list[str] = []
        self.received: list[tuple[str, list[tuple[str, str]], bytes]] = []
        self.together: threading.Barrier | None = None
        """Holds the replies until this many requests are in flight."""


class Handler(BaseHTTPRequestHandler):
    server: Api

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        while "transfer-encoding" in self.headers and not body.endswith(b"0\r\n\r\n"):
            line = self.rfile.readline()
            if not line:
                return  # The client has given up its upload.
            body += line
        self.server.paths.append(self.path)
        self.server.received.append((self.requestline, self.headers.items(), body))
        if self.server.together:
            self.server.together.wait()
        status, headers = self.server.replies.pop(0) if self.server.replies else (200, {})
        if not status:
            return
        is_stream = b'"stream":true' in body
        self.send_response_only(status)
        self.send_header("content-type", "text/event-stream" if is_stream else "application/json")
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        events = "".join(f"event: {event['type']}\ndata: {json.dumps(event)}\n\n" for event in EVENTS)
        self.wfile.write((events if is_stream else json.dumps(COMPLETION)).encode())

    do_POST = do_PUT = do_DELETE = do_GET  # noqa: N815


def serve(monkeypatch: pytest.MonkeyPatch) -> Iterator[Api]:
    """The body of a fixture. It hides the proxies of the environment."""
    # Each httpx client would parse a whole bundle of CAs. A directory is read only for a TLS handshake.
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)
    monkeypatch.setenv("SSL_CERT_DIR", os.path.dirname(__file__))
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("no_proxy", "*")
    with Api() as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()
