"""Generates applications from the features that each peer has."""

import random
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from description import BAD_CREDENTIALS, Application, Group, Limit, Request, Route, Visit

FLAGS = {"wrong-password": 0.3, "forbidden": 0.25, "staff": 0.15, "internal": 0.12, "paying": 0.25, "anonymous": 0.2}
KEYS = ("user_or_ip", "token_or_none", "token_or_empty")
UNSAFE = ("DELETE", "PATCH", "POST", "PUT")


class Dice(random.Random):
    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def maybe(self, probability: float, *choices: Any, otherwise: Any = "") -> Any:
        return self.choice(choices) if self.chance(probability) else otherwise


MakeLimit = Callable[[Dice, str], Limit]


def request(dice: Dice) -> Request:
    method = dice.maybe(0.55, "POST", "POST", "POST", "POST", "HEAD", "OPTIONS", "OPTIONS", "PUT", otherwise="GET")
    cors = dice.maybe(0.8, "preflight", "preflight", "body", "cookie", "authorization")
    return Request(
        route=dice.maybe(0.95, "a", "b", "c", otherwise="missing"),
        method=method,
        to_alias=dice.chance(0.4),
        item=dice.maybe(0.25, "2", "2", "invalid", otherwise="1"),
        cors=cors if method == "OPTIONS" else "",
        other_user=dice.chance(0.25),
        other_address=dice.chance(0.25),
        flags=tuple(flag for flag, probability in FLAGS.items() if dice.chance(probability)),
        ending=dice.maybe(0.25, "400", "401", "raise", otherwise="200"),
        cached=dice.maybe(0.3, 200, 304, otherwise=0),
    )


def with_valid_credentials(request: Request) -> Request:
    return replace(request, flags=tuple(flag for flag in request.flags if flag not in BAD_CREDENTIALS))


def visit(dice: Dice) -> Visit:
    first, second = request(dice), request(dice)
    if dice.chance(0.5):
        second = replace(second, route=first.route)
    if dice.chance(0.2):
        first, second = with_valid_credentials(first), with_valid_credentials(second)
    return Visit((first, second), rounds=5, outage=dice.maybe(0.25, "503", "raise"), outage_rounds=dice.randint(1, 4))


def plain_limit(dice: Dice, name: str) -> Limit:
    return Limit(name, permits=dice.randint(1, 4), long_permits=dice.maybe(0.1, 2, 3, otherwise=0))


def route(dice: Dice, name: str, make_limit: MakeLimit, styles: tuple[str, ...]) -> Route:
    count = dice.choice([0, 0, 1, 1, 1, 2])
    return Route(
        name,
        depth=dice.choice([0, 0, 1, 1, 2]),
        limits=tuple(make_limit(dice, f"{name}{index + 1}") for index in range(count)),
        has_common=dice.chance(0.5),
        exempt=dice.chance(0.12),
        login=dice.maybe(0.35, "before", "before", "after"),
        has_cache=dice.chance(0.2),
        style=dice.maybe(0.4, *styles, otherwise="function"),
        has_alias=dice.chance(0.15),
    )


def application(dice: Dice, make_limit: MakeLimit, styles: tuple[str, ...]) -> Application:
    common = replace(make_limit(dice, "common"), shared=dice.chance(0.5))
    return Application(
        default=dice.maybe(0.75, plain_limit(dice, "default"), otherwise=None),
        overall=dice.maybe(0.25, Limit("application", dice.randint(3, 7)), otherwise=None),
        common=dice.maybe(0.4, common, otherwise=None),
        key=dice.maybe(0.3, *KEYS),
        proxy=dice.maybe(0.3, "resolved", "x-forwarded-for"),
        authenticates=dice.maybe(0.25, "before", "after", "after"),
        error_handler=dice.maybe(0.4, "denials", "everything"),
        rejects_with=dice.maybe(0.45, None, None, 302, otherwise=401),
        has_cache=dice.chance(0.2),
        enabled=dice.chance(0.98),
        routes=tuple(route(dice, name, make_limit, styles) for name in "abc"),
        visits=tuple(visit(dice) for _ in range(6)),
    )


def decorator_limit(dice: Dice, name: str) -> Limit:
    """Has the options that Flask-Limiter and slowapi have in common."""
    limit = plain_limit(dice, name)
    return replace(
        limit,
        function=dice.maybe(0.15, "same", "more"),
        key=dice.maybe(0.3, *KEYS),
        methods=dice.maybe(0.2, ("POST",), ("GET",), otherwise=()),
        per_method=dice.chance(0.15),
        skips_staff=dice.chance(0.2),
        cost=dice.maybe(0.15, min(2, limit.permits), otherwise=1),
        keeps_defaults=dice.chance(0.25),
    )


def flask_limit(dice: Dice, name: str) -> Limit:
    return replace(decorator_limit(dice, name), only_failures=dice.chance(0.15), own_response=dice.chance(0.1))


def blueprint(dice: Dice, name: str) -> Group:
    limit = replace(flask_limit(dice, name), shared=dice.chance(0.2))
    return Group(
        limit=dice.maybe(0.5, limit, otherwise=None),
        authenticates=dice.chance(0.3),
        exempt=dice.maybe(0.15, "alone", "descendants"),
        limited_in_factory=dice.chance(0.4),
    )


def for_flask_limiter(dice: Dice) -> Application:
    app = application(dice, flask_limit, ("class", "class", "with options", "with options", "async"))
    if dice.chance(0.1):
        # The guide's row for an empty rate is for a limit that differs from the default only in its rate.
        limit = Limit("a1", dice.randint(1, 4), function="nothing")
        app = replace(app, routes=(Route("a", limits=(limit,), login=app.routes[0].login), *app.routes[1:]))
    return replace(
        app, skips_internal=dice.chance(0.3), parent=blueprint(dice, "parent"), child=blueprint(dice, "child")
    )


def slowapi_limit(dice: Dice, name: str) -> Limit:
    return replace(decorator_limit(dice, name), async_key=dice.chance(0.3))


def for_slowapi(dice: Dice) -> Application:
    app = application(dice, slowapi_limit, ("sync", "with options", "with options", "handler per method"))
    if app.common and app.common.shared:
        # `shared_limit` lacks these options.
        app = replace(app, common=replace(app.common, methods=(), per_method=False))
    return replace(
        app,
        has_middleware=dice.chance(0.75),
        parent=Group(authenticates=dice.chance(0.25)),
        child=Group(authenticates=dice.chance(0.25)),
    )


def django_limit(dice: Dice, name: str) -> Limit:
    return replace(
        plain_limit(dice, name),
        function=dice.maybe(0.25, "same", "more", "nothing"),
        key=dice.maybe(0.7, "user", "user_or_ip", "header:x-api-key", "get:q", "post:username", "function"),
        async_key=dice.chance(0.05),
        methods=dice.maybe(0.35, ("POST",), ("GET",), UNSAFE, otherwise=()),
        blocks=dice.chance(0.85),
    )


def for_django_ratelimit(dice: Dice) -> Application:
    app = application(dice, django_limit, ("dispatch", "post", "as_view"))
    return replace(
        app,
        default=None,
        key="",
        proxy=dice.maybe(0.35, "x-forwarded-for", "x-real-ip"),
        routes=tuple(replace(each, exempt=False, inside=dice.maybe(0.15, "call", "helper")) for each in app.routes),
    )
