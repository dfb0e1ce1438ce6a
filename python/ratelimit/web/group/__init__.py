"""`Limits`: one configuration for limits that are declared at import and configured at startup."""

import re
from collections.abc import Callable, Coroutine, Mapping
from threading import RLock
from typing import TYPE_CHECKING, Any, cast
from weakref import WeakSet

from ..._concurrency import Concurrency
from ..._in_use import Owner
from ..._limiter import Limiter
from ..._ratelimit import Policy
from ..._shared import SharedLimiter, shared
from .._early_ends import EarlyEnds
from .._limiters import LIMITER_OPTIONS, RATE_OPTIONS, IdleLimiters, Limiters, Policies, in_use
from .._report import report_once
from .._request import Request
from .._rule import Rule, rule_of
from ..exchange import Denial, Exchange
from ..limit import Plans, RateLimit
from ..options import Options, check_options
from ..routes import mark
from ._handed_out import HandedOut

if TYPE_CHECKING:
    from flask import Flask
    from typing_extensions import Unpack

MEMORY = "memory://"

NOT_CONFIGURED = (
    "not_configured: a group of limits is used before it has a store, so it counts in the memory of this process. "
    "{}, and call limits.shared(...) where you check it, not at import"
)
STORE_DROPPED = (
    "not_configured: a configuration without a store has replaced one that had it, so the group now counts in the "
    'memory of this process. Give the store again, or "memory://"'
)
SKIP_REPLACED = (
    'ignored_option: the limit "{}" has its own skip, so that of its group does not apply. Write skip=[of_group, own] '
    "for both, or skip=[own] to keep this"
)

groups: "WeakSet[Limits]" = WeakSet()
"""Every group, so that `ratelimit.testing` can open and clear their stores."""


class GroupOptions(Options, total=False):
    """The keyword arguments of `Limits` and `Limits.configure`. They exclude `name` and `names`."""

    prefix: str | None
    """Precedes each name in the store, to separate deployments that share it. Defaults to none."""


class Limits:
    """A group of limits with one configuration. Declare the limits at import, and call `configure` at startup.

    The store is opened by `configure`, or at first use. A group without one counts in `memory://`.

    Args:
        **defaults: The options of `RateLimit`, except `name` and `names`; a limit's own options win. `prefix` separates
            deployments that share a store. `enabled=False` disables the whole group.

    Raises:
        ValueError: The value of an option is invalid.
        TypeError: An option is unknown or has the wrong type.

    Examples:
        >>> from ratelimit.web import Limits, by_ip
        >>> limits = Limits(key=by_ip(trusted_proxies=1), on_store_error="local")
        >>> login = limits.limit("sliding 5/10m", name="login", methods=["POST"])
        >>> limits.configure(store="memory://")
        >>> limits.shared("3/hour", name="mail").allow("ada")
        True
    """

    _advice = "Call limits.configure(store=...) at startup"
    _had_store = False

    def __init__(self, **defaults: "Unpack[GroupOptions]") -> None:
        self._lock = RLock()
        self._limits: WeakSet[GroupLimit] = WeakSet()
        self._layers: dict[str, Mapping[str, Any]] = {"constructor": defaults}
        """The options by where they came from, oldest first."""
        self._configuration = Configuration(defaults, is_open=False, earlier=None)
        groups.add(self)

    def limit(
        self, limit: "Policies | Limiter | SharedLimiter | Concurrency | Plans", **options: "Unpack[Options]"
    ) -> RateLimit:
        """Creates a `RateLimit` that follows the group's configuration.

        Args:
            limit: What `RateLimit` accepts, such as `"100/minute"` or a function that returns a policy string.
            **options: The options of `RateLimit`. `name` is required, because it names the counters in the store.

        Raises:
            ValueError: The policy string or the value of an option is invalid.
            TypeError: `name` is missing, or an option is unknown or has the wrong type.
        """
        require_name(options.get("name"))
        check_options(options)
        with self._lock:
            created = GroupLimit(self, limit, options)
            self._limits.add(created)
        return created

    def shared(self, policies: Policies, /, *, name: str, **options: Any) -> SharedLimiter:
        """Returns a limiter in the group's store, for checks in your own code.

        Call it where you check the limit. The result is cached, and one that you keep does not follow `configure`.

        Args:
            policies: A policy string such as `"3/hour"`, a `Policy`, or a list of up to four.
            name: The name of the counters in the store.
            **options: The options of `ratelimit.shared`, which win over the group's.

        Raises:
            ValueError: A policy or an option is invalid.
            TypeError: An option is unknown or has the wrong type.
        """
        return self._opened().limiter_of(policies, name, options)

    def concurrency(self, limit: int, /, *, name: str, **options: Any) -> Concurrency:
        """Returns a concurrency limit in the group's store.

        Call it where you use the limit, or in a plan function. The result is cached, and one that you keep does not
        follow `configure`.

        Args:
            limit: The number of places per key, 0 to 1,000. All limits of one name share their leases.
            name: The name of the leases in the store.
            **options: The options of `ratelimit.Concurrency`, which win over the group's.

        Raises:
            ValueError: The limit or an option is invalid.
            TypeError: An option is unknown or has the wrong type.
        """
        return self._opened().concurrency_of(name, options).with_limit(limit)

    def configure(self, **options: "Unpack[GroupOptions]") -> None:
        """Sets the group's options, on top of the constructor's, and opens the store.

        Each call replaces the previous one. Requests in flight finish on their old limiter. A warning names each
        outdated result of `shared` or `concurrency` that is still referenced.

        Args:
            **options: The options of `Limits`, such as `store`, `prefix` and `enabled`.

        Raises:
            ValueError: The store's URL or another option is invalid. After any error, the group is unchanged.
            TypeError: An option is unknown, has the wrong type, or conflicts with one of a limit.
            OSError: The directory of a file store cannot be used.
        """
        self._set("configure", options)

    def init_app(self, app: "Flask") -> None:
        """Configures the group from a Flask application's settings, which have Flask-Limiter's names.

        It reads `RATELIMIT_STORAGE_URI`, `RATELIMIT_ENABLED` and `RATELIMIT_KEY_PREFIX`, and attaches the limits in
        `RATELIMIT_DEFAULT` (for each route) and `RATELIMIT_APPLICATION` (for all together). It warns of other
        `RATELIMIT_` settings, and turns a `RateLimited` raised by a view into a 429 response.

        Args:
            app: The application.

        Raises:
            ValueError: A setting is invalid.
            TypeError: A setting has the wrong type, or `app` is not a Flask application.
        """
        from ..flask._settings import init_app

        init_app(self, app)

    @property
    def enabled(self) -> bool:
        """Whether the group is active. Otherwise it allows everything and reaches no store. It can be assigned."""
        self._open_if_configured()
        return self._configuration.is_enabled

    @enabled.setter
    def enabled(self, enabled: bool) -> None:
        self._set("attribute", {"enabled": enabled})

    def _set(self, source: str, options: Mapping[str, Any]) -> None:
        """Replaces the options from one source, which now win over the others, and opens the store."""
        with self._lock:
            layers = {name: layer for name, layer in self._layers.items() if name != source} | {source: options}
            self._apply(layers, is_open=source != "attribute" or self._configuration.is_open)

    def _apply(self, layers: dict[str, Mapping[str, Any]], is_open: bool) -> None:
        # `store=None`, as from an unset environment variable, does not remove another source's store.
        given = [item for layer in layers.values() for item in layer.items() if item != ("store", None)]
        earlier = self._configuration
        configuration = Configuration(dict(given), is_open, earlier)
        rules = [(limit, limit._rule_in(configuration)) for limit in self._limits]
        for limit, rule in rules:
            limit._use(rule)
        self._layers, self._configuration = layers, configuration
        if configuration.in_store is not earlier.in_store:
            in_use.forget(earlier.in_store)
        earlier.handed_out.reconfigure(configuration.handed_out.settings)
        if configuration.store is not None:
            self._had_store = configuration.store != MEMORY
        elif self._had_store and configuration.is_enabled:
            report_once(STORE_DROPPED)

    def _open_if_configured(self) -> None:
        with self._lock:
            if not self._configuration.is_open and self._configuration.store is not None:
                self._set("first use", {})

    def _opened(self) -> "Configuration":
        """Returns the configuration, and opens the store if this is the group's first use."""
        if not self._configuration.is_open:
            with self._lock:
                self._open_if_configured()
                if not self._configuration.is_open:
                    self._set("first use", {})
                    if self.enabled:
                        report_once(NOT_CONFIGURED.format(self._advice))
        return self._configuration


class Configuration:
    """The validated options of a group between two calls of `configure`, and the limiters that it has handed out."""

    def __init__(self, options: Mapping[str, Any], is_open: bool, earlier: "Configuration | None") -> None:
        self.defaults = dict(options)
        self.prefix = self.defaults.pop("prefix", None)
        if not isinstance(self.prefix, str | None):
            raise TypeError(f"prefix is {self.prefix!r}, must be str")
        for name in self.defaults.keys() & {"name", "names"}:
            raise TypeError(f"{name} is {options[name]!r}, but each limit needs its own. For the group write prefix")
        check_options(self.defaults)
        self.is_enabled: bool = self.defaults.pop("enabled", True)
        self.is_open = is_open
        self.is_active = is_open and self.is_enabled
        self.store = self.defaults.get("store")
        self._in_memory: Owner = earlier._in_memory if earlier else Owner()
        self.in_store: Owner = (
            earlier.in_store if earlier and self.is_active and earlier.store == self.store else Owner()
        )
        # Raises here what the group's first limit would raise.
        probe = self._complete({"name": "group"})
        rule_of("1/day", IdleLimiters(probe), probe)
        self._validate_store(probe.get("store"))
        settings = self.is_active and (self.prefix, Limiters(probe).options)
        self.handed_out: HandedOut = (
            earlier.handed_out if earlier and earlier.handed_out.settings == settings else HandedOut(settings)
        )

    def rule_of(self, limit: Any, own: Options) -> Rule:
        if isinstance(limit, (Limiter, SharedLimiter, Concurrency)):
            left_out: tuple[str, ...] = LIMITER_OPTIONS
            if isinstance(limit, Concurrency):
                # It does not limit the rate, so it is no substitute for a default that does.
                left_out += (*RATE_OPTIONS, "override_defaults")
            inherited = {name: value for name, value in self.defaults.items() if name not in left_out}
            return rule_of(limit, Limiters(own), cast(Options, {**inherited, **own}))
        options = self._complete(own)
        return rule_of(limit, self._factory(options), options)

    def limiter_of(self, policies: Policies, name: str, own: dict[str, Any]) -> SharedLimiter:
        if not isinstance(policies, (str, Policy)):
            policies = Limiter(policies, max_identities=1).policies
        key = (policies, name, *own.items())
        limiter: SharedLimiter | None = self.handed_out.cache.get(key)
        if limiter is None:
            limiter = self.handed_out.add(key, cast(SharedLimiter, self._named_factory(name, own).make(policies)), name)
        return limiter

    def concurrency_of(self, name: str, own: dict[str, Any]) -> Concurrency:
        """Returns the original of a name's views, so that one task renews the leases of all plans."""
        key = (Concurrency, name, *own.items())
        jobs: Concurrency | None = self.handed_out.cache.get(key)
        if jobs is None:
            factory = self._named_factory(name, {"lockout_ms": None, **own})
            jobs = self.handed_out.add(key, factory.make_concurrency(0), name)
        return jobs

    def _named_factory(self, name: str, own: dict[str, Any]) -> Limiters:
        require_name(name)
        factory = self._factory(self._complete({**own, "name": name}))
        factory.options |= {option: value for option, value in own.items() if option not in LIMITER_OPTIONS}
        return factory

    def _complete(self, own: Mapping[str, Any]) -> Options:
        options = {**self.defaults, **own}
        return cast(Options, options | {"store": MEMORY} if options.get("store") is None else options)

    def _factory(self, options: Options) -> Limiters:
        if self.is_active:
            return Limiters(options, self.prefix, self._in_memory if options.get("store") == MEMORY else self.in_store)
        self._validate_store(options.get("store"))
        return IdleLimiters(options, self.prefix)

    def _validate_store(self, store: Any) -> None:
        # Other stores connect at a limiter's first call, so creating one only reads the URL.
        opens_at_once = re.match(r"(?i)\s*(file|cluster)://", str(store))
        if self.is_enabled and (self.is_open or not opens_at_once):
            shared("1/day", name="group-probe", store=store)


class GroupLimit(RateLimit):
    """A `RateLimit` whose rule is built again for each configuration of its group."""

    def __init__(self, group: Limits, limit: Any, options: Options) -> None:
        is_iterator = hasattr(limit, "__next__")
        self._group, self._limit, self._options = group, tuple(limit) if is_iterator else limit, options
        self._requirements: dict[Callable[[Rule, str], None], str] = {}
        self.enabled = options.get("enabled", True)
        self._early_ends = EarlyEnds()
        self._use(self._rule_in(group._configuration))

    def _rule_in(self, configuration: Configuration) -> Rule:
        rule = configuration.rule_of(self._limit, self._options)
        rule.of_group = rule.options.keys() - self._options.keys()
        own_skip = self._options.get("skip")
        if callable(own_skip) and configuration.defaults.get("skip") not in (None, own_skip):
            report_once(SKIP_REPLACED.format(rule.name))
        for requirement, where in list(self._requirements.items()):
            requirement(rule, where)
        return rule

    @property
    def limiter(self) -> Any:
        configuration, limiter = self._group._opened(), super().limiter
        if limiter is not None and limiter is not self._limit:
            configuration.handed_out.track(limiter, self._options.get("name") or "")
        return limiter

    def _require(self, requirement: Callable[[Rule, str], None], where: str) -> None:
        super()._require(requirement, where)
        self._requirements[requirement] = where

    def decide(
        self, request: Request, exchange: Exchange, is_default: bool = False
    ) -> Coroutine[Any, Any, Denial | None]:
        if self._group._configuration.is_active or self._group._opened().is_active:
            return RateLimit.decide(self, request, exchange, is_default)
        return self._rule.bypass(exchange)

    def _is_active(self) -> bool:
        return self._group._opened().is_active and self.enabled

    def _applies_to(self, method: str) -> bool:
        return self._group._opened().is_active and super()._applies_to(method)

    def _mark(self, view: object) -> None:
        # A later configuration may set `override_defaults`.
        mark(view, self, may_override=True)


def require_name(name: object) -> None:
    if not (name and isinstance(name, str)):
        given = "missing" if name is None else repr(name)
        raise TypeError(f'name is {given}, but it names the counters in the store. Write name="login"')
