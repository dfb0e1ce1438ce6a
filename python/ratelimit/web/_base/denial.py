"""The response to a denied request, independently of the framework."""

import json
import math
from typing import Any, NamedTuple

from ..._guard import RateLimited
from ..._ratelimit import Decision
from ...exception import RateLimitException
from .json_data import data_of
from .report import report_once

HeaderPair = tuple[bytes, bytes]
MAX_WAIT_S = 10**9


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

    def is_chosen(self) -> bool:
        """Returns whether error handlers must not replace the response: that of `on_denied`, or a preflight's 200."""
        return self.custom is not None or self.status == 200

    def with_custom_body(self) -> "Denial":
        """Applies an `on_denied` result that is a body (str, bytes or JSON data) rather than a response object."""
        custom = self.custom
        if isinstance(custom, (str, bytes)):
            body = custom.encode() if isinstance(custom, str) else custom
            return self._replace(content_type="text/plain; charset=utf-8", body=body)
        if isinstance(custom, (dict, list)):
            return self._replace(content_type="application/json", body=json.dumps(data_of(custom)).encode())
        if custom is not None:
            report_once(
                f"wrong_result: on_denied returned {type(custom).__name__}, so the default denial is sent. Return a "
                "response, a string, a dict or None"
            )
        return self

    def body_headers(self) -> dict[str, str]:
        """Returns the headers that go with the body. A shared cache must not replay it to other clients."""
        return {"Content-Type": self.content_type, "Cache-Control": "no-store"}

    def custom_response(self) -> Any:
        """Returns the response from `on_denied`, and warns if its status was left at 200."""
        if getattr(self.custom, "status_code", None) == 200:
            report_once("wrong_result: on_denied returned a response with status 200. Give it the status 429")
        return self.custom


def decision_of(raised: Exception) -> Decision:
    """Returns the decision that corresponds to the exception of a decorator or guard."""
    if isinstance(raised, RateLimited):
        return raised.decision
    wait_s = raised.period_remaining if isinstance(raised, RateLimitException) else 0
    wait_ms = max(1, math.ceil(min(wait_s, MAX_WAIT_S) * 1000))
    return Decision(
        kind="denied", policy=0, limit=0, remaining=0, cost=1, reset_after_ms=wait_ms, retry_after_ms=wait_ms, at_ms=0
    )
