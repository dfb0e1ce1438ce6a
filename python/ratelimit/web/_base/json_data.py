"""Converts the data from `on_denied` to JSON types.

No `repr` may reach the client, because it shows the fields that a Pydantic model excludes. Types are read from
`__class__`, which proxies such as Django's `SimpleLazyObject` forward.
"""

import dataclasses
import datetime
import json
from collections import deque
from collections.abc import Iterable, Mapping
from contextlib import suppress
from types import MappingProxyType
from typing import Any

from .report import report_once

SCALARS = (str, int, float, type(None))


def data_of(value: Any) -> Any:
    """Returns a value as `json.dumps` accepts it. What has no safe form becomes None, with a warning."""
    if isinstance(value, dict):
        return {scalar_of(key): data_of(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [data_of(item) for item in value]
    if is_model(value) and not overrides(value, "__str__"):
        # A field may have a type that Pydantic cannot serialize.
        with suppress(Exception):
            if hasattr(value, "model_dump"):
                return value.model_dump(mode="json", by_alias=True, exclude=hidden_fields(value))
            return json.loads(value.json(by_alias=True, exclude=hidden_fields(value)))
    return scalar_of(value)


def scalar_of(value: Any) -> Any:
    """Converts a value such as a date, a UUID or a lazy translation to a string."""
    # `json.dumps` rejects a proxy of a scalar, which passes `isinstance`.
    if issubclass(type(value), SCALARS):
        return value
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat()
    if has_safe_text(value):
        return str(value)
    report_once(
        f"wrong_result: on_denied returned {value.__class__.__name__} in its data, which is sent as null. Convert it "
        "to a dict, a list or a string"
    )
    return None


def is_model(value: object) -> bool:
    """Returns whether a value is a model of Pydantic 2 or 1."""
    kind = value.__class__
    return hasattr(kind, "model_dump") or (hasattr(kind, "__fields__") and hasattr(kind, "json"))


def overrides(model: object, method: str) -> bool:
    """Returns whether the application has replaced a method of a Pydantic model."""
    owner = next(base for base in model.__class__.__mro__ if method in vars(base))
    return owner.__module__.partition(".")[0] not in ("pydantic", "builtins")


def hidden_fields(model: Any) -> Any:
    """Returns what a model keeps out of its text, as with `repr=False`, in the form of Pydantic's `exclude`."""
    kind = model.__class__
    if getattr(kind, "__pydantic_root_model__", False):
        return hidden_parts(model.root)
    shown = dict(model.__repr_args__())
    if hasattr(kind, "model_dump"):
        return hidden_among([*kind.model_fields, *kind.model_computed_fields, *(model.model_extra or ())], shown)
    # In Pydantic 1, an entry in the argument replaces the field's own `exclude=True`.
    excluded = {name: True for name, field in kind.__fields__.items() if field.field_info.exclude in (True, ...)}
    return hidden_among(vars(model), shown) | excluded


def hidden_parts(value: Any) -> Any:
    """Returns what the `repr` of a field's value hides. True stands for all of it."""
    if is_model(value):
        return overrides(value, "__repr__") or hidden_fields(value)
    if dataclasses.is_dataclass(value):
        fields = dataclasses.fields(value)
        shown = {field.name: getattr(value, field.name) for field in fields if field.repr}
        return hidden_among([field.name for field in fields], shown)
    if isinstance(value, (list, tuple)):
        value = dict(enumerate(value))
    if isinstance(value, Mapping):
        return hidden_among(value, value)
    # `exclude` cannot name an item of these.
    return isinstance(value, (set, frozenset, deque)) and any(map(hidden_parts, value))


def hidden_among(names: Iterable[Any], shown: Mapping[Any, Any]) -> dict[Any, Any]:
    hidden = {name: hidden_parts(shown[name]) if name in shown else True for name in names}
    return {name: parts for name, parts in hidden.items() if parts}


def has_safe_text(value: object) -> bool:
    """Returns whether a value's `str` was written for readers, and is no list of its fields or items."""
    if isinstance(value, SCALARS):
        return True
    if is_model(value):
        return overrides(value, "__str__")
    if isinstance(value, MappingProxyType):
        return False
    if isinstance(value, BaseException):
        # Its text shows its arguments, the `detail` of an HTTP exception, or the input that Pydantic has rejected.
        is_pydantic = value.__class__.__module__.startswith("pydantic_core")
        return not is_pydantic and has_safe_text([value.args, getattr(value, "detail", None)])
    if isinstance(value, dict):
        return has_safe_text(list(value.items()))
    if isinstance(value, (list, tuple)):
        return all(has_safe_text(item) for item in value)
    return value.__class__.__str__ is not object.__str__
