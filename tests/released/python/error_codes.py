"""The attributes of errors. tests/released/rust pins every number and name."""

from collections.abc import Callable
from typing import Any

from ratelimit import Limiter


def details(kind: type[Exception], call: Callable[[], object]) -> tuple[int, str, str, int | None]:
    try:
        call()
    except kind as raised:
        error: Any = raised
        return error.code, error.name, error.field, error.offset
    raise AssertionError(f"no {kind.__name__}")


limiter = Limiter("5/minute")
fraction: Any = 1.5
assert details(ValueError, lambda: Limiter("5 per fortnight")) == (6, "policy_syntax", "policies", 6)
assert details(TypeError, lambda: limiter.check("ada", fraction)) == (7, "not_an_integer", "cost", None)
assert details(ValueError, lambda: limiter.restore(b""))[:2] == (9, "damaged")
limiter.close()
assert details(RuntimeError, lambda: limiter.consume("ada", timeout=1))[:2] == (12, "closed")
