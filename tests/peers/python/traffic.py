"""Sends described requests to WSGI and ASGI applications in this process, and records what happens."""

import asyncio
import contextlib
import functools
import io
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple, NoReturn
from wsgiref.util import setup_testing_defaults

from description import Application, Request, name_of_window
from ratelimit.web import decisions

PROXY = "10.0.0.1"
HOUR_MS = 3_600_000
event_loop = functools.cache(asyncio.new_event_loop)


class PlannedError(Exception):
    """Raised by a view or by authentication because the request told it to."""


class Message(NamedTuple):
    method: str
    path: str
    query: str
    address: str
    headers: dict[str, str]
    body: bytes


class Reply(NamedTuple):
    status: int
    ratelimit: str
    """The header of that name."""


@dataclass
class Outcome:
    status: int
    steps: list[str]
    selected: set[str] = field(compare=False, repr=False)
    denied_by: str | None = field(compare=False)
    """The name of our limit that has denied the request."""


@dataclass
class Trace:
    """The request in flight, and what the application has done for it."""

    app: Application | None = None
    request: Request | None = None
    steps: list[str] = field(default_factory=list)
    charged: list[str] = field(default_factory=list)
    """The names of our limits that the request had paid when it reached the view."""
    selected: set[str] = field(default_factory=set)
    """The names of the limits that the peer has selected for the request."""

    def begin(self, app: Application, request: Request) -> None:
        self.app = app
        self.request = request
        self.steps = []
        self.charged = []
        self.selected = set()

    def authenticate(self) -> int | None:
        """Returns the status that ends the request, if any.

        A "forbidden" client passes the first check, which sets its user, and fails the second.
        """
        self.steps.append("authentication")
        if self.request.outage == "raise":
            self.fail()
        if self.request.outage:
            return int(self.request.outage)
        is_forbidden = "forbidden" in self.request.flags and self.steps.count("authentication") > 1
        if self.app.rejects_with and (is_forbidden or "wrong-password" in self.request.flags):
            self.steps.append("rejection")
            return self.app.rejects_with
        return None

    def read_cache(self) -> int | None:
        """Returns the status of a hit."""
        self.steps.append("cache")
        return self.request.cached or None

    def fail(self) -> NoReturn:
        self.steps.append("error")
        raise PlannedError

    def view(self, request: Any) -> int:
        """Does the work of a view, and returns its status."""
        self.steps.append("view")
        self.charged = [name_of_window(round(each.reset_after_ms / HOUR_MS)) for each in decisions(request)]
        if request.headers["ending"] == "raise":
            self.fail()
        return int(request.headers["ending"])


trace = Trace()


def message_of(app: Application, client: int, request: Request) -> Message:
    path = f"/missing/{request.item}"
    for route in app.routes:
        if route.name == request.route:
            path = route.path(route.segments[-1 if request.to_alias else 0], request.item)

    headers = dict.fromkeys(request.flags, "yes") | {"ending": request.ending}
    form = ""
    if "anonymous" not in request.flags:
        user = f"user{2 * client + request.other_user}"
        headers |= {"user": user, "x-api-key": f"key-of-{user}"}
        form = f"username={user}&q={user}"

    address = f"192.0.2.{2 * client + request.other_address}"
    if app.proxy == "x-real-ip":
        headers["x-real-ip"] = address
    elif app.proxy:
        headers["x-forwarded-for"] = f"198.51.100.1, {address}"

    body = b""
    if request.method == "POST" or request.cors == "body":
        body = f"{form}&password=secret".encode()
        headers |= {"content-type": "application/x-www-form-urlencoded", "content-length": str(len(body))}
    if request.cors:
        headers |= {"origin": "https://shop.example", "access-control-request-method": "POST"}
    if request.cors in ("cookie", "authorization"):
        headers[request.cors] = "session=1"
    return Message(request.method, path, form, PROXY if app.proxy else address, headers, body)


def user_of(request: Any) -> str | None:
    return None if "wrong-password" in request.headers else request.headers.get("user")


def last_forwarded(request: Any) -> str:
    return request.headers["x-forwarded-for"].split(", ")[-1]


def as_async(key: Callable[[Any], Any]) -> Callable[[Any], Any]:
    async def find(request: Any) -> Any:
        await asyncio.sleep(0)
        return key(request)

    return find


def call_wsgi(app: Callable[..., Any], message: Message) -> Reply:
    environ = {
        "REQUEST_METHOD": message.method,
        "PATH_INFO": message.path,
        "QUERY_STRING": message.query,
        "REMOTE_ADDR": message.address,
        "wsgi.input": io.BytesIO(message.body),
    }
    for name, value in message.headers.items():
        prefix = "" if name.startswith("content-") else "HTTP_"
        environ[prefix + name.upper().replace("-", "_")] = value
    setup_testing_defaults(environ)
    started = []
    with contextlib.closing(app(environ, lambda status, headers: started.append((status, headers)))) as body:
        list(body)
    status, headers = started[0]
    return Reply(int(status[:3]), dict(headers).get("ratelimit", ""))


def call_asgi(app: Callable[..., Any], message: Message) -> Reply:
    scope = {
        "type": "http",
        "method": message.method,
        "path": message.path,
        "root_path": "",
        "query_string": message.query.encode(),
        "client": (message.address, 1024),
        "headers": [(name.encode(), value.encode()) for name, value in message.headers.items()],
    }
    received, sent = asyncio.Queue(), asyncio.Queue()
    received.put_nowait({"type": "http.request", "body": message.body})
    # Starlette raises the error again after it has sent its 500.
    with contextlib.suppress(PlannedError):
        event_loop().run_until_complete(app(scope, received.get, sent.put))
    start = sent.get_nowait()
    return Reply(start["status"], dict(start["headers"]).get(b"ratelimit", b"").decode())
