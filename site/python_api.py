"""Defines the public Python API for the reference. As a script, lists the parameters that have no description."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import griffe

# Each page of the reference documents a module: the names in its `__all__`, or these if it has none.
MODULES: dict[str, list[str]] = {
    "ratelimit": [],
    "ratelimit.web": [],
    "ratelimit.web.django": ["RateLimitMiddleware", "limits"],
    "ratelimit.httpx": [],
    "ratelimit.requests": [],
    "ratelimit.metrics": [],
    "ratelimit.metrics.prometheus": ["register", "LimiterCollector"],
    "ratelimit.metrics.opentelemetry": ["observe"],
    "ratelimit.testing": [],
    "ratelimit.testing.plugin": ["manual_clock", "no_rate_limits", "fresh_rate_limits"],
}


# Methods that only the middleware or a framework calls.
INTERNAL_METHODS = {"decide", "need_plain_functions", "process_exception"}


class PublicApi(griffe.Extension):
    """Adjusts what griffe reads from the sources to what a user can call."""

    def on_instance(self, *, obj: griffe.Object, **_: Any) -> None:
        # Markdown would show a doctest as a quotation.
        if obj.docstring:
            obj.docstring.value = re.sub(r"(?m)^>>> .*(\n.+)*", r"```pycon\n\g<0>\n```", obj.docstring.value)

    def on_class_members(self, *, cls: griffe.Class, **_: Any) -> None:
        for name in INTERNAL_METHODS & cls.members.keys():
            cls.del_member(name)
        # A stub's overloads have no implementation, so they are not members.
        for name, overloads in cls.overloads.items():
            if overloads and name not in cls.members:
                cls.set_member(name, next((each for each in overloads if each.docstring), overloads[0]))
        # Native classes have only __new__, and griffe reads a constructor's parameters from __init__.
        if "__new__" in cls.members and "__init__" not in cls.members:
            new = cls["__new__"]
            cls.set_member("__init__", griffe.Function("__init__", parameters=new.parameters, docstring=new.docstring))

    def on_package(self, *, pkg: griffe.Module, **_: Any) -> None:
        # Griffe sees variables here: a callable object, and another name for a class.
        module = pkg["web._request.address"]
        call = module["ByIp.__call__"].overloads[-1]
        parameters = griffe.Parameters(*(each for each in call.parameters if each.name != "self"))
        module.set_member("by_ip", griffe.Function("by_ip", parameters=parameters, docstring=module["by_ip"].docstring))
        pkg.set_member("limits", griffe.Alias("limits", pkg["decorators.RateLimitDecorator"], parent=pkg))


def described(*docstrings: griffe.Docstring | None) -> set[str]:
    kinds = (griffe.DocstringSectionParameters, griffe.DocstringSectionOtherParameters)
    sections = [section for each in docstrings if each for section in each.parse("google", warnings=False)]
    return {
        item.name.lstrip("*") for each in sections if isinstance(each, kinds) for item in each.value if item.description
    }


def undescribed(item: Any, path: str) -> Iterator[str]:
    """Yields a line for each parameter of a function, or of a class and its methods, that has no description."""
    if item.is_class:
        for name, member in item.all_members.items():
            if not name.startswith("_"):
                yield from undescribed(member, f"{path}.{name}")
    function = item.all_members.get("__init__") if item.is_class else item
    if function is None or not function.is_function:
        return
    known, names = described(item.docstring, function.docstring), []
    for parameter in function.parameters:
        annotation = parameter.annotation
        # Unpacked options are described as a whole or one by one.
        if str(annotation).startswith("Unpack[") and parameter.name not in known:
            names += item.modules_collection[annotation.slice.canonical_path].attributes
        elif parameter.name not in ("self", "cls"):
            names.append(parameter.name)
    if missing := [name for name in names if name not in known]:
        yield f"{item.relative_filepath}: {path} does not describe {', '.join(missing)}"


def main() -> None:
    source = Path(__file__).resolve().parents[1] / "python"
    package = griffe.load("ratelimit", search_paths=[source], extensions=griffe.load_extensions(PublicApi()))
    lines: list[str] = []
    for path, names in MODULES.items():
        module = package.modules_collection[path]
        for name in names or module.exports or []:
            lines += undescribed(module[name], f"{path}.{name}")
    sys.exit("\n".join(lines) or 0)


if __name__ == "__main__":
    main()
