"""Stands in for two hosts that receive webhooks, and prints each webhook with its time of arrival."""

import sys
from datetime import datetime
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"])).decode()
        sys.stdout.write(f"{datetime.now().time().isoformat('milliseconds')} {body}\n")
        sys.stdout.flush()
        self.send_response_only(204)
        self.end_headers()


if __name__ == "__main__":
    busy = HTTPServer(("127.0.0.1", 8001), Receiver)
    quiet = HTTPServer(("127.0.0.1", 8002), Receiver)
    Thread(target=quiet.serve_forever, daemon=True).start()
    print("listening", flush=True)
    busy.serve_forever()
