"""A limit for requests: made once, attached wherever it should hold."""

from collections.abc import Awaitable, Callable, Coroutine
from typing import TYPE_CHECKING, Any, ParamSpec, TypeAlias, TypeVar

from .._limiter import Limiter
from .._shared import SharedLimiter
from .._store import is_async
from ._function import Callback
from ._limiters import Limiters, Policies, has_async_client, only_counts
from ._report import report_once
from ._request import Request, carrier
from ._rule import Rule
from .exchange import NAME, Denial, Exchange
from .options import Options, check_options
from .routes import MARK, Marks

if TYPE_CHECKING:
    from flask import Blueprint, Flask
    from typing_extensions import Unpack

    from . import wsgi
    from .asgi import RateLimitMiddleware
    from .drf import RateLimitThrottle

P = ParamSpec("P")
R = TypeVar("R")

Choice: TypeAlias = "Policies | Limiter | SharedLimiter | RateLimit | None"

NOT_REPLACED = (
    "ignored_option: override_defaults has no effect, because the default limit cannot see this limit. Attach it "
    "directly to the view, or write @exempt there"
)

disabled_blocks: list[object] = []
"""Has an item for each block of `ratelimit.testing.limits_off` that runs."""


class RateLimit:
    """Limits requests. Make it once, when the program starts, and attach it to an application or to single routes.

    `limit` is text as for `Limiter` (`"100/minute"`), a Policy, a Limiter, or a function of the request that returns
    one of these, for limits by plan; None is no limit. Wherever the same RateLimit is attached, it counts together.
    Each text has its own counts. To keep them when a plan changes, return a view: `api.with_limits(text)`.

    - `key`: who is limited: `by_ip` (the default), `by_header(name)`, a function of the request, or a list of these.
    - `cost`: the permits that a request takes, or a function that returns them; 0 from it is a free request.
    - `name`: what clients see as the name of the limit, instead of `"default"`; `names` has one for each policy.
    - `refund_if`: which requests cost nothing: a function of the response's status, or statuses: `range(200, 400)`.
    - `skip`: a function that says which requests are not limited.
    - `on_denied`: a function of the request and the decision that returns a response of your own, or None for ours.
    - `on_missing_key`: `"allow"` lets requests without a key pass, `"deny"` answers them with 403.
    - `count_preflight`: whether a browser's CORS preflight counts too.
    - `dry_run`: decide, count and log, but let every request pass.
    - `fields`: `"standard"`, `"legacy"` for the X-RateLimit fields too, or `"off"`.
    - `saturated_status`: 429 or 503, for new clients while the limiter holds `max_identities` keys.
    - `enabled`: False turns the limit off. It is an attribute too.
    - `per_route`: count for each route apart, and not for static files.
    - `override_defaults`: on a route, this limit applies instead of those of the application.
    - `store`, `on_store_error`, `deadline_ms`: as for `ratelimit.shared`, to count in many processes. It needs `name`.
    - `lockout_ms`: a key that is denied stays refused for so long.
    - `max_identities`, `clock`: as for `Limiter`.

    Functions get the framework's request, and may be async where the server is.

    >>> from ratelimit.web import RateLimit, by_ip
    >>> login = RateLimit("5/minute", key=by_ip(trusted_proxies=1), refund_if=lambda status: status < 400)
    >>> RateLimit("5/fortnight")
    Traceback (most recent call last):
    ValueError: ...
    """

    def __init__(
        self,
        limit: "Policies | Limiter | SharedLimiter | Callable[[Any], Choice | Awaitable[Choice]]",
        **options: "Unpack[Options]",
    ) -> None:
        check_options(options)
        self.enabled = options.get("enabled", True)
        self._override_defaults = options.get("override_defaults", False)
        limiters = Limiters(options)
        if isinstance(limit, (Limiter, SharedLimiter)):
            if limiters.options:
                named = [name for name in ("store", "lockout_ms") if name in limiters.options]
                given = " and ".join(named or ["max_identities", "clock"])
                raise TypeError(f"limit is a Limiter already, so give {given} to it")
            self._rule = Rule(limit, limiters, options)
        elif callable(limit):
            self._rule = Rule(Callback("limit", limit), limiters, options)
            self._rule.check_plan_options()
        else:
            self._rule = Rule(limiters.make(limit), limiters, options)
        if isinstance(cost := options.get("cost"), int):
            # Raises what a check with this cost would raise.
            Limiter("1/day").peek("any", cost)
        if self._override_defaults:
            Marks.exist = True

    def __repr__(self) -> str:
        limit = self._rule.limit
        return f"RateLimit({limit.function if isinstance(limit, Callback) else limit!r})"

    @property
    def limiter(self) -> "Limiter | Any | None":
        """The limiter, to look at its counts or to reset a key; None if a function chooses it.

        It is a `SharedLimiter` if one was given, or a `store`.
        """
        return None if isinstance(self._rule.limit, Callback) else self._rule.limit

    def refund(self, request: object) -> None:
        """Makes this request free, from its handler. The permits come back when the response begins.

        It is for outcomes that the status does not show, such as a login that redirects whether it failed or not.
        """
        if exchange := carrier(request).get(NAME):
            exchange.refunded += (self,)
            if any(owner is self and only_counts(limiter) for owner, limiter, *_ in exchange.charges):
                report_once("ignored_option: refund has no effect, because the store only counts. Use another store")

    def asgi(self, app: Any) -> "RateLimitMiddleware":
        """Limits an ASGI application: returns it with this limit before it."""
        from .asgi import RateLimitMiddleware

        return RateLimitMiddleware(app, self)

    def wsgi(self, app: "wsgi.App") -> "wsgi.WsgiMiddleware":
        """Limits a WSGI application: `app.wsgi_app = limit.wsgi(app.wsgi_app)`."""
        from .wsgi import WsgiMiddleware

        return WsgiMiddleware(app, self)

    @property
    def fastapi(self) -> Callable[[], Any]:
        """Limits one route of FastAPI, or a router: `dependencies=[limit.fastapi()]`. OpenAPI lists status 429.

        Add the RateLimitMiddleware too, with or without a limit of its own: it adds the fields and asks `refund_if`.
        """
        from .fastapi import dependency_maker

        return dependency_maker(self)

    def flask(self, view: Callable[P, R]) -> Callable[P, R]:
        """Limits one view of Flask, as the decorator below its route: `@limit.flask`."""
        from .flask import limit_view

        return limit_view(self, view)

    def init_app(self, app: "Flask | Blueprint") -> None:
        """Limits a whole Flask application or a blueprint, and answers a RateLimited that a view raises with 429."""
        from .flask import limit_app

        limit_app(self, app)

    def django(self, view: Callable[P, R]) -> Callable[P, R]:
        """Limits one view of Django, plain or async: `@limit.django`, or `limit.django(view)` in the list of URLs."""
        from .django import limit_view

        return limit_view(self, view)

    def drf(self) -> "RateLimitThrottle":
        """Limits views of the Django REST framework: `throttle_classes = [limit.drf]`."""
        from .drf import RateLimitThrottle

        return RateLimitThrottle(self)

    def need_plain_functions(self, where: str) -> None:
        """Raises a TypeError if a function of this limit is async: `where` no event loop runs."""
        functions = {"limit": self._rule.limit.function} if isinstance(self._rule.limit, Callback) else {}
        given = {**functions, **self._rule.options}
        names = [name for name in ("limit", "cost", "skip", "on_denied", "store") if is_async(given.get(name))]
        names += ["key"] if self._rule.key.is_async else []
        names += ["store"] if self.limiter and has_async_client(self.limiter) else []
        if names:
            raise TypeError(f"{names[0]} is an async function, but {where} calls plain functions only")

    def decide(
        self, request: Request, exchange: Exchange, is_default: bool = False
    ) -> Coroutine[Any, Any, Denial | None]:
        """Decides about a request and notes it in the exchange; returns what to answer if it is refused.

        `is_default` says that the limit is attached to many routes, of which some can be exempt.
        """
        rule = self._rule
        if disabled_blocks or not self.enabled:
            return rule.bypass(exchange)
        if self._override_defaults:
            if exchange.has_default and self._is_replacing:
                report_once(NOT_REPLACED)
        elif is_default:
            if Marks.exist and request.route().is_exempt:
                return rule.bypass(exchange)
            exchange.has_default = True
        if rule.per_route and request.route().is_static:
            return rule.bypass(exchange)
        return rule.decide(request, exchange, self)

    @property
    def _is_replacing(self) -> bool:
        """A limit that refuses nothing leaves the default in place."""
        return self._override_defaults and self.enabled and not self._rule.dry_run

    def _mark(self, view: object) -> None:
        """Notes on a view that this limit replaces the default ones, if it does."""
        if self._override_defaults:
            vars(view).setdefault(MARK, self)


def limit_of(
    limit: "RateLimit | Limiter | SharedLimiter | Policies | Callable[[Any], Any] | None", options: Options
) -> RateLimit | None:
    """Reads what a middleware is given: a RateLimit, or what one is made of."""
    if isinstance(limit, RateLimit) or limit is None:
        if options:
            rule = "has its options already" if limit else "is missing"
            raise TypeError(f"limit {rule}, so {', '.join(options)} cannot be given here")
        return limit
    return RateLimit(limit, **options)
