"""The limit that `Limits.limit` returns.

It is declared at import. Its group may be configured later, and more than once, so three fields describe its limiter:

- `_declared` is what the application passed. It never changes.
- `_configured` is the limiter that the current configuration has built from that. Each configuration replaces it.
- `_rule.limit` is the limiter that requests check, and that the property `limiter` returns.

The last two are the same object, with one exception. An application may keep `limit.limiter` from before the group is
configured, and that object must share the counters of later requests. So it gets a pending limiter (see `_pending`),
which `_rule.limit` then holds too:

1. While it is pending, each new rule takes it over from the previous one.
2. At its first use while the group is enabled, it takes over the state and class of that moment's `_configured`.
3. The next configuration does not take it over. The group warns if the application still has it and it is outdated.

A plan function has no single limiter, and a limiter that the application passed is used as it is.
"""

from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any

from .._defaults.early_ends import EarlyEnds
from .._pending import is_pending, pending_limiter
from .._report import report_once
from .._request import Request
from .._rule import Rule
from ..exchange import Denial, Exchange
from ..limit import RateLimit
from ..options import Options
from ..routes import mark
from ._configuration import Configuration

if TYPE_CHECKING:
    from . import Limits

SKIP_REPLACED = (
    'ignored_option: the limit "{}" has its own skip, so that of its group does not apply. Write skip=[of_group, own] '
    "for both, or skip=[own] to keep this"
)


class GroupLimit(RateLimit):
    """A `RateLimit` whose rule is built again for each configuration of its group."""

    def __init__(self, group: "Limits", limit: Any, options: Options) -> None:
        self._group = group
        # Each configuration reads the policies again, and would find an iterator empty.
        self._declared = tuple(limit) if hasattr(limit, "__next__") else limit
        self._options = options
        self._requirements: dict[Callable[[Rule, str], None], str] = {}
        """What the attached frameworks demand of each rule, such as sync functions, with the framework's name."""
        self.enabled = options.get("enabled", True)
        self._early_ends = EarlyEnds()
        # `_use` reads the previous rule, so there must be one.
        self._rule = self._rule_in(group._configuration)
        self._use(self._rule)

    def _use(self, rule: Rule) -> None:
        """Switches to the rule of a new configuration, which takes over a limiter that is still pending."""
        self._configured = rule.limit
        if is_pending(self._rule.limit):
            rule.defer_to(self._rule.limit)
        super()._use(rule)

    def _rule_in(self, configuration: Configuration) -> Rule:
        """Builds and validates a rule without using it, so that an error leaves the whole group unchanged."""
        rule = configuration.rule_of(self._declared, self._options)
        rule.of_group = rule.options.keys() - self._options.keys()
        own_skip = self._options.get("skip")
        if callable(own_skip) and configuration.defaults.get("skip") not in (None, own_skip):
            report_once(SKIP_REPLACED.format(rule.name))
        for requirement, where in list(self._requirements.items()):
            requirement(rule, where)
        return rule

    @property
    def limiter(self) -> Any:
        if self._rule.has_plans or self._configured is self._declared:
            return super().limiter
        with self._group._lock:
            has_handed_out_pending = self._rule.limit is not self._configured
            if has_handed_out_pending:
                return self._rule.limit
            if self._group._is_configured:
                return self._find_limiter(is_use=True)
            self._rule.defer_to(pending_limiter(self._find_limiter))
            return self._rule.limit

    def _find_limiter(self, is_use: bool) -> Any:
        """Returns the current limiter. A use opens the group, and lets it warn when that limiter becomes outdated."""
        if is_use:
            # Opening can replace `_configured`, so it comes first.
            configuration = self._group._opened()
            configuration.handed_out.track(self._configured, self._options.get("name") or "")
        return self._configured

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
