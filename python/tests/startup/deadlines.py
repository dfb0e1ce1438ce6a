"""The deadline of the tests' limiters."""

LONG_MS = 60_000
"""A deadline that no load on the machine reaches."""


def keyword_defaults() -> list[dict[str, object]]:
    """Returns the defaults of `shared` and `Concurrency`, which also apply to the middleware.

    Unlike an option, a change to them reaches the examples, which the tests run as they are written.
    """
    from ratelimit import Concurrency, shared

    return [shared.__wrapped__.__kwdefaults__, Concurrency.__init__.__kwdefaults__]
