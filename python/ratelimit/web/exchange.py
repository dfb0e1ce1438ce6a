"""Per-request state: the decisions of all limits, and the headers and denial that result from them."""

import json
import math
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any, AnyStr, NamedTuple

from .._guard import RateLimited
from .._limiter import Key
from .._ratelimit import Decision, _http_respond, _missing_key_refusal, _Terms
from ..exception import RateLimitException
from ._charges import Charge, needs_loop, roll_back, settle, settle_now, should_refund
from ._report import report_once
from ._request import ACCEPT, Request, carrier

NAME = "ratelimit"
"""The key under which the ASGI scope or WSGI environ holds the request's exchange."""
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
    custom: Any = None
    """The response that `on_denied` returned, which replaces the three attributes above."""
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


class Exchange:
    """Collects the decisions for one request. The outermost limit creates it, and inner limits add to it."""

    __slots__ = (
        "attached",
        "charges",
        "decisions",
        "denial_headers",
        "due",
        "has_custom_denial",
        "has_default",
        "has_sender",
        "is_finalized",
        "may_refund",
        "served",
        "will_flush",
    )

    def __init__(self) -> None:
        self.attached: list[tuple[_Terms, Decision | None]] = []
        self.charges: list[Charge] = []
        """The charges that are still open."""
        self.decisions: list[Decision] = []
        self.due: list[tuple[Charge, int | None]] = []
        """The charges that the handler has closed, with their costs, until `flush` sends them to the store."""
        self.served: tuple[int, ...] = ()
        """The header entries of decorated functions that have run. A later denial does not roll back their charges."""
        self.will_flush = False
        """Whether a middleware or hook will still call `flush`."""
        self.has_custom_denial = False
        """Whether `on_denied` supplied the response."""
        self.has_default = False
        """Whether an overridable application-wide limit applies."""
        self.denial_headers: list[HeaderPair] | None = None
        """The headers of the denial, or None if no limit denied the request."""
        self.has_sender = False
        """Whether a middleware or hook will add the headers to the response."""
        self.is_finalized = False
        self.may_refund = False
        """Whether a charge has a `refund_if` or has become due. Most requests have neither, and skip `refund`."""

    async def deny_raised(self, raised: Exception, request: Request) -> Denial:
        """Denies a request whose handler raised a denial. Clients see only the wait, not the limit behind it."""
        decision = decision_of(raised)
        self.attached.append((UNNAMED, decision))
        return await self.deny(request, decision, getattr(raised, "key", None))

    async def deny(self, request: Request, decision: Decision | None = None, key: Key | None = None) -> Denial:
        """Rolls back the permits that outer limits took, and returns the denial."""
        if not self.is_finalized:
            await self._roll_back(request.can_wait)
        accept = request.lines(ACCEPT)
        self.denial_headers, denial, warning = _http_respond(self.attached, accept)
        if warning is not None:
            report_once(warning)
        return Denial(*(denial or _missing_key_refusal(accept)), None, decision, key)

    async def _roll_back(self, can_wait: bool) -> None:
        """Rolls back the unserved charges, even if the task is cancelled while one rollback is in flight."""
        if unserved := [charge for charge in self.charges if charge[0] not in self.served]:
            try:
                self.charges.remove(charge := unserved[-1])
                entry = charge[0]
                self.attached[entry] = self.attached[entry][0], await roll_back(charge, can_wait)
            finally:
                await self._roll_back(can_wait)

    @contextmanager
    def serving(self, first_entry: int) -> Iterator[None]:
        """Surrounds the call of a function whose limits begin at `first_entry`, and then marks them as served.

        Otherwise a request that tries passwords until it is denied would get all its attempts back.
        """
        is_denied = False
        try:
            yield
        except (RateLimited, RateLimitException):
            is_denied = True
            raise
        finally:
            if not is_denied:
                self.served += tuple(range(first_entry, len(self.attached)))

    def close(self, limit: object, cost: int | None) -> None:
        """Settles the open charges of a limit at `cost`, or refunds them if that is None."""
        for charge in tuple(self.charges):
            if limit in charge[1] and self._claim(charge):
                if self.will_flush and needs_loop(charge):
                    self.due.append((charge, cost))
                    self.may_refund = True
                else:
                    settle_now(charge, cost)

    def _claim(self, charge: Charge) -> bool:
        """Closes a charge. Returns False if it is closed already, perhaps by another thread."""
        try:
            self.charges.remove(charge)
        except ValueError:
            return False
        return True

    async def flush(self, can_wait: bool) -> None:
        """Sends the charges that are due to their stores."""
        while self.due:
            await settle(*self.due.pop(0), can_wait)

    def stop_flushing(self) -> None:
        """Records that nobody will call `flush` again. Charges that are still due are settled without it."""
        self.will_flush = False
        while self.due:
            settle_now(*self.due.pop(0))

    async def refund(self, status: int, can_wait: bool) -> None:
        """Applies the refunds due for a response with this status. If `may_refund`, call it before `finalize`."""
        # A WSGI application may call `start_response` again.
        if not self.is_finalized:
            self.is_finalized = True
            for charge in tuple(self.charges) if self.denial_headers is None else ():
                refund_if = charge[5]
                if refund_if is not None and await should_refund(refund_if, status, can_wait) and self._claim(charge):
                    self.due.append((charge, None))
        if self.due:
            await self.flush(can_wait)

    def finalize(self) -> list[HeaderPair]:
        """Records that the response has started, and returns its rate limit headers."""
        self.is_finalized = True
        if self.denial_headers is not None:
            return self.denial_headers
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
        if self.denial_headers is None:
            if any(name not in LIST_HEADERS for name, _ in theirs):
                limit_headers = [header for header in limit_headers if header[0] in LIST_HEADERS]
            limit_headers = [
                (name, join(value, [line for other, line in theirs if other == name])) for name, value in limit_headers
            ]
        elif self.has_custom_denial and (waits := [header for header in theirs if header[0] in RETRY_AFTER]):
            limit_headers = [header for header in limit_headers if header[0] not in RETRY_AFTER] + waits[:1]
        ours = {name for name, _ in limit_headers}
        return limit_headers + [header for header in headers if header[0].lower() not in ours]


def decisions(request: object) -> list[Decision]:
    """Returns the decisions of the limits that have checked a request, outermost first.

    The decision of a dry run can be a denial.

    Args:
        request: The framework's request object, an ASGI scope or a WSGI environ.
    """
    exchange = carrier(request).get(NAME)
    return list(exchange.decisions) if exchange else []


def close_charges(request: object, limit: object, cost: int | None) -> None:
    """Implements `RateLimit.settle`, and `RateLimit.refund` if `cost` is None."""
    held = carrier(request)
    if exchange := held.get(NAME) or held.get(FINISHED):
        exchange.close(limit, cost)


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
