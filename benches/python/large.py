"""CPU time of a whole request to a limited route of a large application: with our middleware, and with another."""

import logging
from itertools import count, islice

from clients import Client, Reply, asgi, measure, wsgi
from large_apps import ROUTE_LIMIT, fastapi_app, flask_app, limited_paths

from rounds import Side, compare

TURNS = 8
REQUESTS = 25
PATHS = limited_paths()
# So many that none reaches a limit.
CLIENTS = [f"198.18.{n // 256}.{n % 256}" for n in range(3999)]
FLOODER = "198.19.0.1"

ALLOWED = Reply(200, has_limit_headers=True)
DENIED = Reply(429, has_limit_headers=True)
UNLIMITED = Reply(200, has_limit_headers=False)


def check_limits(client: Client) -> None:
    """Fails unless an address gets exactly a route's limit, and can still reach the health check."""
    measure(client, [(PATHS[-1], FLOODER)] * ROUTE_LIMIT, ALLOWED)
    measure(client, [(PATHS[-1], FLOODER)], DENIED)
    measure(client, [("/health", FLOODER)], UNLIMITED)


def side(client: Client) -> Side:
    check_limits(client)
    # The step spreads even a short turn over all routers.
    requests = ((PATHS[n * 37 % len(PATHS)], CLIENTS[n % len(CLIENTS)]) for n in count())
    # The first request to a route can cost more.
    measure(client, list(islice(requests, len(PATHS))), ALLOWED)
    return lambda: measure(client, list(islice(requests, REQUESTS)), ALLOWED)


def in_fastapi() -> tuple[Side, Side]:
    return side(asgi(fastapi_app(is_ours=True))), side(asgi(fastapi_app(is_ours=False)))


def in_flask() -> tuple[Side, Side]:
    return side(wsgi(flask_app(is_ours=True))), side(wsgi(flask_app(is_ours=False)))


if __name__ == "__main__":
    # slowapi logs a warning for each denial.
    logging.getLogger("slowapi").disabled = True
    compare("FastAPI", "slowapi", TURNS, in_fastapi)
    compare("Flask", "Flask-Limiter", TURNS, in_flask)
