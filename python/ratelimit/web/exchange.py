"""Per-request state: the decisions of all limits, and the headers and denial that result from them."""

import json
import math
import weakref
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, AnyStr, NamedTuple, TypeVar

from .._guard import RateLimited
from .._limiter import Key
from .._ratelimit import Decision, _http_respond, _missing_key_refusal, _Terms
from ..exception import RateLimitException
from ._charges import Charges, Entry
from ._limiters import AnyLimiter
from ._report import report_once
from ._request import ACCEPT, Request, carrier
from ._request import NAME as NAME

if TYPE_CHECKING:
    from ._rule import Rule
    from .limit import RateLimit

T = TypeVar("T")

FINISHED = "ratelimit.finished"
"""The key for the exchange once the ASGI middleware has returned. A stream's clean-up can settle later than that."""

HeaderPair = tuple[bytes, bytes]
MAX_WAIT_S = 10**9
# In both forms: ASGI uses bytes, and the other interfaces use str.
LIST_HEADERS = {"ratelimit-policy", "ratelimit", b"ratelimit-policy", b"ratelimit"}
SINGLE_HEADERS = (
    "x-ratelimit-limit",
    "x-ratelimit-remaining",
    "x-ratelimit-reset",
    "x-ratelimit-saturated",
    "retry-after",
)
NAMES = {*LIST_HEADERS, *SINGLE_HEADERS, *(name.encode() for name in SINGLE_HEADERS)}
RETRY_AFTER = ("retry-after", b"retry-after")


class Denial(NamedTuple):
    """The response to a denied request."""

    status: int
    content_type: str
    body: bytes
    headers: list[HeaderPair]
    """The rate limit headers."""
    custom: Any = None
    """The response that `on_denied` returned, which replaces the status, the content type and the body."""
    decision: Any = None
    key: Any = None

    def with_custom_body(self) -> "Denial":
        """Applies an `on_denied` result that is a body (str, bytes or JSON data) rather than a response object."""
        custom = self.custom
        if isinstance(custom, (str, bytes)):
            body = custom.encode() if isinstance(custom, str) else custom
            return self._replace(content_type="text/plain; charset=utf-8", body=body)
        if isinstance(custom, (dict, list)):
            return self._replace(content_type="application/json", body=json.dumps(custom).encode())
        if custom is not None:
            report_once(
                f"wrong_result: on_denied returned {type(custom).__name__}, so the usual refusal is sent. Return a "
                "response, text, a dict or None"
            )
        return self

    def custom_response(self) -> Any:
        """Returns the response from `on_denied`, and warns if its status was left at 200."""
        if getattr(self.custom, "status_code", None) == 200:
            report_once("wrong_result: on_denied returned a response with status 200. Give it the status 429")
        return self.custom


class Withdrawn(NamedTuple):
    """A denial that the application may catch or discard."""

    denial: Denial
    status: int
    response: object | None
    """None if any response with the status counts as this denial."""


class Check(NamedTuple):
    """How an enforced rate limit would check a request."""

    rule: "Rule"
    limiter: AnyLimiter
    terms: _Terms
    key: Key
    cost: int


class Preview(NamedTuple):
    """How a default limit would count a request that ends early."""

    check: Check | None
    """None if it would not count the request."""
    lacks_key: bool
    """Whether it would deny the request for having no key."""


class ReplacedDefault(NamedTuple):
    """A default limit that is deferred until the request reaches the limit of its route."""

    limit: "RateLimit"
    request: Request
    preview: Preview | None
    """None unless the route is watched for early ends."""


class Exchange(Charges):
    """Collects the decisions for one request. The outermost limit creates it, and inner limits add to it."""

    denial: Denial | None = None
    """The denial that is the request's response."""
    withdrawn: tuple[Withdrawn, ...] = ()
    has_default = False
    """Whether an overridable application-wide limit applies."""
    replaced: tuple[ReplacedDefault, ...] = ()
    """The default limits that are deferred to a limit which the request has not reached."""
    declined: tuple[object, ...] = ()
    """The limits that were expected to replace the defaults, but have selected a concurrency limit."""
    selected: object = None
    """The limiter that the latest plan function has selected."""
    keying: "Rule | None" = None
    """The limit that is finding its key, so that `by_ip` can name it also from a key function."""
    distributed: "Rule | None" = None
    """The latest limit on the request's way whose store is shared between processes."""
    has_sender = False
    """Whether a middleware or hook will add the headers to the response."""
    is_in_django = False
    """Whether Django's middleware or a decorated function is running, and will see the response."""
    first_request: "weakref.ref[object] | None" = None
    """The framework's request that a limit has seen first."""
    has_returned = False
    """Whether the middleware, application or decorated view that adds the headers has returned."""
    is_finalized = False
    awaits_final_status = False
    """Whether `refund_if` is left to `refund_by_final_status`, because the status can change after the headers."""
    is_preview = False
    """Whether a limit only sets `previewed`, and takes no permits."""
    previewed: Check | None = None

    def origin_of(self, request: object, stands_for: Callable[[Any, Any], bool] | None = None) -> object:
        """Returns the `origin` of a framework's request: None for the first, and for one that `stands_for` the first.

        An inner request finds the exchange of the outer one in its copy of the scope or environ.
        """
        # The request refers to the exchange, so a strong reference would leave both to the garbage collector.
        # Python returns the same weak reference for as long as one is held, so origins can be compared with `is`.
        try:
            reference = weakref.ref(request)
        except TypeError:
            # A unit test has passed a stand-in, such as a `SimpleNamespace`.
            return None
        if self.first_request is None:
            self.first_request = reference
        first = self.first_request()
        if first is request or (first is not None and stands_for and stands_for(request, first)):
            return None
        return reference

    def is_over(self) -> bool:
        """Returns whether the outermost limit is done with its response. A later limit then needs a `successor`."""
        # A WSGI application may start its response after it has returned.
        return self.has_returned and not self.will_flush

    def successor(self) -> "Exchange":
        """Returns the exchange for another response to this request. Its handler can settle the earlier charges."""
        self.mark_served(0)
        successor = Exchange()
        successor.charges += self.charges
        successor.reached += self.reached
        successor.first_own = len(self.charges)
        return successor

    async def deny(self, rule: "Rule", request: Request, entry: Entry, key: Key | None = None) -> Denial:
        """Denies a request by a limit. Only a denial on the way in rolls back the outer limits."""
        if not self.is_finalized and request.is_on_way_in() and not self.has_allowed(rule, request.origin):
            await self.roll_back(request.origin, request.can_wait)
        return self._deny(request, entry, key)

    def deny_raised(self, raised: Exception, request: Request) -> Denial:
        """Denies a request whose handler raised a denial. Clients see only the wait, not the limit behind it."""
        return self._deny(request, (UNNAMED, decision_of(raised)), getattr(raised, "key", None))

    def _deny(self, request: Request, entry: Entry, key: Key | None) -> Denial:
        accept = request.lines(ACCEPT)
        headers, parts, warning = _http_respond([*self.attached, entry], accept)
        if warning is not None:
            report_once(warning)
        self.denial = Denial(*(parts or _missing_key_refusal(accept)), headers, None, entry[1], key)
        return self.denial

    def withdraw(self, withdrawn: Withdrawn, earlier: Denial | None) -> None:
        """Takes back a denial, until `recognize` or `refund` finds that it has become the response."""
        self.denial = earlier
        self.withdrawn += (withdrawn,)
        self.may_refund = True

    def recognize(self, response: T) -> T:
        """Restores a withdrawn denial if this is its response. Returns the argument."""
        for each in self.withdrawn:
            if each.response is response:
                self.denial = each.denial
        return response

    async def refund(self, status: int, can_wait: bool) -> None:
        """Applies what depends on the response's status. If `may_refund` or `replaced`, call it before `finalize`."""
        # A WSGI application may call `start_response` again.
        if not self.is_finalized:
            self.is_finalized = True
            for each in self.withdrawn:
                if each.response is None and each.status == status:
                    self.denial = each.denial
            if self.denial is None and not self.awaits_final_status:
                await self.refund_by_status(status, can_wait)
            if self.replaced:
                await self.count_early_end(status, can_wait)
        await self.flush(can_wait)

    async def refund_by_final_status(self, status: int, can_wait: bool) -> None:
        """Applies the `refund_if` that `refund` has left out. Call it after `finalize`, if `awaits_final_status`."""
        self.awaits_final_status = False
        if self.denial is None:
            await self.refund_by_status(status, can_wait)
            await self.flush(can_wait)

    async def count_early_end(self, status: int, can_wait: bool) -> None:
        """Counts a request that the application has rejected before the limit which replaces its defaults."""
        replaced, self.replaced = self.replaced, ()
        # Valid clients get cache hits and server errors too, and must not be locked out by them.
        is_rejection = 300 <= status <= 499 and status != 304
        if is_rejection and self.denial is None:
            for default in replaced:
                default.request.end(can_wait)
                await default.limit._early_ends.count(default.limit._rule, default.request, default.preview, status)

    def finalize(self) -> list[HeaderPair]:
        """Records that the response has started, and returns its rate limit headers."""
        self.is_finalized = True
        if self.denial is not None:
            return self.denial.headers
        if not self.attached:
            return []
        limit_headers, _, warning = _http_respond(self.attached, [])
        if warning is not None:
            report_once(warning)
        return limit_headers

    def merge(self, limit_headers: list[tuple[AnyStr, AnyStr]], headers: Iterable[tuple[AnyStr, AnyStr]]) -> Any:
        """Merges the rate limit headers into the response's headers. Both must be str, or both bytes.

        An application that proxies another server may have set such headers itself. Its items in the list headers are
        kept, after ours. For the other headers one set wins: ours on a denial, otherwise the application's. A
        `Retry-After` from `on_denied` replaces ours.
        """
        if type(headers) is not list:
            headers = list(headers)
        for name, _ in headers:
            if name.lower() in NAMES:
                return self._merge_with_theirs(limit_headers, headers)
        return limit_headers + headers

    def _merge_with_theirs(
        self, limit_headers: list[tuple[AnyStr, AnyStr]], headers: list[tuple[AnyStr, AnyStr]]
    ) -> Any:
        theirs: list[tuple[AnyStr, AnyStr]] = [
            (name.lower(), value) for name, value in headers if name.lower() in NAMES
        ]
        if self.denial is None:
            if any(name not in LIST_HEADERS for name, _ in theirs):
                limit_headers = [header for header in limit_headers if header[0] in LIST_HEADERS]
            limit_headers = [
                (name, join(value, [line for other, line in theirs if other == name])) for name, value in limit_headers
            ]
        elif self.denial.custom is not None and (waits := [header for header in theirs if header[0] in RETRY_AFTER]):
            limit_headers = [header for header in limit_headers if header[0] not in RETRY_AFTER] + waits[:1]
        ours = {name for name, _ in limit_headers}
        return limit_headers + [header for header in headers if header[0].lower() not in ours]


def decisions(request: object) -> list[Decision]:
    """Returns the decisions of the limits that have checked a request, outermost first.

    The list is empty if no limit has checked the request: while limits are disabled, as in tests, and for a request
    that is exempt or skipped. Test for that before you index it. The decision of a dry run can be a denial.

    Args:
        request: The framework's request object, an ASGI scope or a WSGI environ.

    Examples:
        >>> from ratelimit.web import decisions
        >>> def remaining(request):
        ...     return min((decision.remaining for decision in decisions(request)), default=None)
    """
    exchange = carrier(request).get(NAME)
    return [charge.decision for charge in exchange.charges if charge.decision is not None] if exchange else []


def exchange_of(request: object) -> Exchange | None:
    """Returns the exchange of a framework's request, also after its response, or None if no limit has seen it."""
    held = carrier(request)
    exchange: Exchange | None = held.get(NAME) or held.get(FINISHED)
    return exchange


UNNAMED = _Terms("1/second", [], "off", 429)


def decision_of(raised: Exception) -> Decision:
    """Returns the decision that corresponds to the exception of a decorator or guard."""
    if isinstance(raised, RateLimited):
        return raised.decision
    wait_s = raised.period_remaining if isinstance(raised, RateLimitException) else 0
    wait_ms = max(1, math.ceil(min(wait_s, MAX_WAIT_S) * 1000))
    return Decision(
        kind="denied", policy=0, limit=0, remaining=0, cost=1, reset_after_ms=wait_ms, retry_after_ms=wait_ms, at_ms=0
    )


def join(first: AnyStr, more: list[AnyStr]) -> AnyStr:
    """Joins the values of a list header, skipping empty ones, which would make the list invalid."""
    comma: Any = ", " if isinstance(first, str) else b", "
    joined: AnyStr = comma.join([first] + [line for line in more if line.strip()])
    return joined


def as_text(limit_headers: Iterable[HeaderPair]) -> list[tuple[str, str]]:
    """Decodes headers to str, as WSGI requires."""
    return [(name.decode(), value.decode()) for name, value in limit_headers]
