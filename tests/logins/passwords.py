"""The password check of every server under test, so that a test sees each comparison in any language.

A server connects, sends the password as a line, and gets `y` or `n`.
"""

import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager

RIGHT, WRONG = "correct horse", "guess"


class Passwords(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Comparison)
        self.port = self.server_address[1]
        self.compared: list[str] = []
        self.may_reply = threading.Event()
        self.may_reply.set()

    @contextmanager
    def held(self) -> Iterator[None]:
        """Keeps all comparisons in flight, as a slow hash does."""
        self.may_reply.clear()
        try:
            yield
        finally:
            self.may_reply.set()


class Comparison(socketserver.StreamRequestHandler):
    server: Passwords

    def handle(self) -> None:
        password = self.rfile.readline().decode().removesuffix("\n")
        self.server.compared.append(password)
        self.server.may_reply.wait()
        self.wfile.write(b"y" if password == RIGHT else b"n")


@contextmanager
def serving() -> Iterator[Passwords]:
    with Passwords() as passwords:
        threading.Thread(target=passwords.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield passwords
        finally:
            passwords.shutdown()
