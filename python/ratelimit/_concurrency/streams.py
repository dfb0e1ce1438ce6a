"""Warns of a function under `hold` that returns a stream, which runs after the place is released."""

import inspect
import logging
import sys
from collections.abc import Callable
from types import AsyncGeneratorType, GeneratorType
from typing import Any

CODE = "stream_not_held"
MESSAGE = (
    "%s: %s returned a stream, which runs after @jobs.hold has released its place. In a view, use the middleware "
    "instead: ratelimit.web.RateLimit(jobs, key=...) holds the place until the response has ended"
)

reported: set[str] = set()


def warn_if_stream(function: Callable[..., Any], result: object) -> None:
    """Logs a warning once for each function, also if that is defined again for each request."""
    if not is_stream(without_status(result)):
        return
    inner = inspect.unwrap(function)
    name = getattr(inner, "__qualname__", type(inner).__qualname__)
    if code := getattr(inner, "__code__", None):
        name += f" ({code.co_filename}:{code.co_firstlineno})"
    if name not in reported:
        reported.add(name)
        logging.getLogger("ratelimit").warning(MESSAGE, CODE, name, extra={"ratelimit_warning": CODE})


def without_status(result: Any) -> Any:
    """A Flask view can return a status and headers after its response or body."""
    return result[0] if type(result) is tuple and len(result) in (2, 3) else result


def is_stream(result: Any) -> bool:
    """Returns whether a result produces its body later. A file does not count, because the work on it is done."""
    if is_instance(result, "starlette.responses", "Response"):
        # sse-starlette's response has this attribute too, but is no StreamingResponse.
        return hasattr(result, "body_iterator")
    if is_instance(result, "django.http.response", "StreamingHttpResponse"):
        return getattr(result, "file_to_stream", None) is None
    if is_instance(result, "werkzeug.wrappers.response", "Response"):
        # Werkzeug also calls files and the pages of HTTP errors streamed.
        is_finished = result.direct_passthrough or result.content_length is not None
        return is_generator(result.response) or (result.is_streamed and not is_finished)
    return is_generator(result)


def is_generator(value: object) -> bool:
    return type(value) in (GeneratorType, AsyncGeneratorType)


def is_instance(value: object, module: str, name: str) -> bool:
    """Like `isinstance`, but imports nothing, and does not evaluate a lazy object."""
    kind = getattr(sys.modules.get(module), name, None)
    return isinstance(kind, type) and issubclass(type(value), kind)
