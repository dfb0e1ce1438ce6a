"""Each login under test: its program, how to send it a password, and how it reports a denial."""

import base64
import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlencode

import programs

Message = tuple[dict[str, str], str]
"""A request's headers and body."""
JSON = {"content-type": "application/json"}
CSRF_TOKEN = "a" * 32


def as_json(name: object, password: str) -> Message:
    return JSON, json.dumps({"username": name, "password": password})


def as_form(name: object, password: str) -> Message:
    """Leaves out a name that is not a string, as the other text formats do."""
    headers = {"content-type": "application/x-www-form-urlencoded"}
    headers |= {"cookie": f"csrftoken={CSRF_TOKEN}", "x-csrftoken": CSRF_TOKEN}
    return headers, urlencode({"password": password} | ({"username": name} if isinstance(name, str) else {}))


def as_basic(name: object, password: str) -> Message:
    credentials = f"{name}:{password}" if isinstance(name, str) else password
    return {"authorization": f"Basic {base64.b64encode(credentials.encode()).decode()}"}, ""


def as_lines(name: object, password: str) -> Message:
    return {}, f"{name}\n{password}" if isinstance(name, str) else password


def as_graphql(name: object, *passwords: str) -> Message:
    fields = (
        f'a{index}: login(username: $name, password: "{each}") {{ name }}' for index, each in enumerate(passwords)
    )
    return JSON, json.dumps({"query": f"mutation($name: String) {{ {' '.join(fields)} }}", "variables": {"name": name}})


def as_trpc_batch(name: object, *passwords: str) -> Message:
    return JSON, json.dumps({index: {"username": name, "password": each} for index, each in enumerate(passwords)})


@dataclass(frozen=True)
class Hook:
    program: Callable[[Path], programs.Command]
    path: str
    encode: Callable[[object, str], Message] = as_json
    denial: str = ""
    """A text in the response to a denied login. Without one, that response is a 429 with `Retry-After`."""
    has_queue: bool = False
    is_behind_proxy: bool = False
    """Whether the client's address goes into `X-Forwarded-For`."""
    batch: Callable[[str, list[str]], tuple[str, Message]] | None = None
    """Returns the path and the message that try several passwords in one request."""

    @property
    def is_compiled(self) -> bool:
        return self.program in (programs.go, programs.java, programs.axum)


def graphql_batch(name: str, passwords: list[str]) -> tuple[str, Message]:
    return "/graphql", as_graphql(name, *passwords)


def trpc_batch(name: str, passwords: list[str]) -> tuple[str, Message]:
    return f"/trpc/{','.join(['login'] * len(passwords))}?batch=1", as_trpc_batch(name, *passwords)


TWO_CALLS = {
    "fastapi": Hook(programs.asgi, "/plain/login"),
    "fastapi-async": Hook(programs.asgi, "/in_async_route/login"),
    "fastapi-lockout": Hook(programs.asgi, "/lockout/login"),
    "fastapi-queue": Hook(programs.asgi, "/lockout/queued", has_queue=True),
    "fastapi-async-queue": Hook(programs.asgi, "/in_async_route/queued", has_queue=True),
    "fastapi-escalation": Hook(programs.asgi, "/plain/escalating"),
    "flask": Hook(programs.wsgi, "/guide/session", as_form),
    "flask-httpauth": Hook(programs.wsgi, "/httpauth/login", as_basic),
    "flask-example": Hook(programs.wsgi, "/example/login", as_form),
    "no-framework": Hook(programs.wsgi, "/no-framework/login", denial="try again in"),
    "django-admin": Hook(programs.wsgi, "/admin/login/", as_form, has_queue=True),
    "django-loginview": Hook(programs.wsgi, "/accounts/login/", as_form, has_queue=True),
    "django-async": Hook(programs.wsgi, "/async", has_queue=True),
    "drf-token": Hook(programs.wsgi, "/token", has_queue=True),
    "drf-basic": Hook(programs.wsgi, "/basic", as_basic, has_queue=True),
    "express": Hook(programs.express, "/plain/login"),
    "express4": Hook(programs.express, "/express4/login"),
    "express-lockout": Hook(programs.express, "/lockout/login"),
    "express-queue": Hook(programs.express, "/queued", has_queue=True),
    "passport": Hook(programs.express, "/passport"),
    "nest": Hook(programs.express, "/nest/login", denial='"statusCode":429'),
    "authjs": Hook(
        programs.express,
        "/auth/callback/credentials?callbackUrl=/welcome",
        as_form,
        "code=rate_limited",
        is_behind_proxy=True,
    ),
    "graphql": Hook(programs.express, "/graphql", as_graphql, "try again in", batch=graphql_batch),
    "trpc": Hook(programs.express, "/trpc/login", denial="TOO_MANY_REQUESTS", batch=trpc_batch),
    "fastify": Hook(programs.fastify, "/login"),
    "hono": Hook(programs.hono, "/login"),
    "go": Hook(programs.go, "/login", as_form),
    "java": Hook(programs.java, "/servlet", as_form),
    "axum": Hook(programs.axum, "/login", as_lines),
}

ACCOUNT_WIDE = {
    "fastapi": Hook(programs.asgi, "/account_wide/user", is_behind_proxy=True),
    "express": Hook(programs.express, "/user", is_behind_proxy=True),
}

EVERY_ATTEMPT = {
    "fastapi": Hook(programs.asgi, "/middleware/auth/api"),
    "express": Hook(programs.express, "/middleware/auth/api"),
    "django": Hook(programs.wsgi, "/login/", as_form),
    "java": Hook(programs.java, "/login", as_form),
    "java-trailing-slash": Hook(programs.java, "/login/", as_form),
}

REFUNDING = {
    "fastapi-api": Hook(programs.asgi, "/refund0/auth/api"),
    "fastapi-form": Hook(programs.asgi, "/refund1/auth/form"),
    "fastapi-success-hook": Hook(programs.asgi, "/middleware/auth/redirect"),
    "express-api": Hook(programs.express, "/refund0/auth/api"),
    "express-form": Hook(programs.express, "/refund1/auth/form"),
    "express-success-hook": Hook(programs.express, "/middleware/auth/redirect"),
}

ALL_METHODS = {
    "fastapi": Hook(programs.asgi, "/all_methods/auth/api"),
    "express": Hook(programs.express, "/all-methods/auth/api"),
}

TWO_LIMITS = {
    "fastapi": Hook(programs.asgi, "/two_limits/auth/api"),
    "express": Hook(programs.express, "/two-limits/auth/api"),
    "express4": Hook(programs.express, "/two-limits4/auth/api"),
}
