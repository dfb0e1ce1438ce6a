"""The limit that `Limits.limit` returns."""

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
        is_iterator = hasattr(limit, "__next__")
        self._group, self._limit, self._options = group, tuple(limit) if is_iterator else limit, options
        self._requirements: dict[Callable[[Rule, str], None], str] = {}
        self.enabled = options.get("enabled", True)
        self._early_ends = EarlyEnds()
        rule = self._rule = self._rule_in(group._configuration)
        self._use(rule)

    def _use(self, rule: Rule) -> None:
        self._configured = rule.limit
        """The limiter of the current configuration."""
        if is_pending(self._rule.limit):
            rule.defer_to(self._rule.limit)
        super()._use(rule)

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
        if self._rule.has_plans or self._configured is self._limit:
            return super().limiter
        with self._group._lock:
            if self._rule.limit is not self._configured:
                return self._rule.limit
            if self._group._is_configured:
                return self._find_limiter(is_use=True)
            self._rule.defer_to(pending_limiter(self._find_limiter))
            return self._rule.limit

    def _find_limiter(self, is_use: bool) -> Any:
        if is_use:
            self._group._opened().handed_out.track(self._configured, self._options.get("name") or "")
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
