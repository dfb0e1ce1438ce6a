"""Pastes one recipe into the quick start's application, and ports it to Flask or Django with the page's own lines."""

import json
import re
import sys
import uuid
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from types import ModuleType
from typing import Any

import flask
import manual
import pytest
from django.http import HttpResponse
from django.urls import path
from extract_python import RECIPE_PAGES, pasted
from interfaces import django_site
from test_recipes import deployed

import ratelimit
from ratelimit.testing import use_clock
from ratelimit.web import RateLimit

FRAMEWORKS = ("FastAPI", "Flask", "Django")
PAGES = {page: manual.page(page) for page in RECIPE_PAGES}
EXAMPLES = {
    "Count by address and user together": "address_and_user.py",
    "Degrade instead of denying": "soft_limit.py",
    "Delay requests instead of denying": "delayed_requests.py",
    "Hash the addresses": "hashed_ip.py",
    "Make retries count": "counted_retries.py",
    "Read the remaining requests in a handler": "remaining_requests.py",
    "Reset a client": "reset_client.py",
    "Server-side rendering": "site_secret.py",
}
"""The recipes that are files in examples/recipes, by the title under which tests paste them."""
Change = tuple[str, str]
OTHER_ROUTES = """
from ratelimit.web import exempt

own = limits.limit("sliding 7/minute", name="own", override_defaults=True)

@app.get("/own", dependencies=[own.fastapi()])
async def with_own_limit() -> str:
    return ""

@app.get("/health")
@exempt
async def health() -> str:
    return ""
"""


def recipes_of(page: str) -> dict[str, str]:
    """Returns the Python block of each section that has one, by title."""
    recipes = {}
    for heading in PAGES[page].headings():
        section = PAGES[page].section(heading.title, subsections=False)
        if section.fences("python"):
            recipes[heading.title] = section.block("python")
    return recipes


def example(title: str) -> manual.Markdown:
    """Returns an example's source, whose docstring has code spans as a page does."""
    return manual.page(f"examples/recipes/{EXAMPLES[title]}")


def example_as_recipe(title: str) -> str:
    """Returns an example without its docstring and its application, which the quick start's replaces."""
    _, _docstring, code = example(title).text.split('"""', 2)
    before, after = code.split("app = FastAPI()\n")
    return before + after


RECIPES = {title: block for page in PAGES for title, block in recipes_of(page).items()}
RECIPES |= {title: example_as_recipe(title) for title in EXAMPLES}
SITE_LIMIT = RECIPES["Your configuration"].rpartition("\n\n")[2]
LONG_WINDOW = ("/minute", "/366d")
"""For tests on Redis, which has its own clock."""


def untested(page: str, *test_files: str) -> list[str]:
    """Returns the titles of a page's recipes that none of these files names."""
    tests = "".join(Path(__file__).with_name(name).read_text("utf-8") for name in test_files)
    return [title for title in recipes_of(page) if f'"{title}"' not in tests]


def inline(start: str) -> str:
    """Returns the code in a sentence or a table of recipes.md that begins so."""
    return PAGES["docs/guides/recipes.md"].inline(start)


def view_of(handler: Callable[..., Any], request: Any, arguments: dict[str, str]) -> Any:
    """Calls a handler as FastAPI does, with the request if it asks for it."""
    if "request" in handler.__annotations__:
        return handler(request, **arguments)
    return handler(**arguments)


class Port:
    """Stands in for FastAPI's `app`, and records what a recipe attaches to it."""

    def __init__(self) -> None:
        self.limit: RateLimit | None = None
        self.routes: list[tuple[str, str, list[Any], Callable[..., Any]]] = []

    def add_middleware(self, _: object, limit: RateLimit | None = None) -> None:
        assert self.limit is None, "the table of other frameworks attaches only one limit"
        self.limit = limit

    def route(self, method: str, url: str, dependencies: Any) -> Any:
        url = url.replace("{", "<").replace("}", ">")
        return lambda handler: self.routes.append((method, url, list(dependencies), handler))

    def get(self, url: str, dependencies: Any = ()) -> Any:
        return self.route("GET", url, dependencies)

    def post(self, url: str, dependencies: Any = ()) -> Any:
        return self.route("POST", url, dependencies)


class Recipe:
    """One recipe in one framework. Each `start` runs it anew, with new counters unless `store` is set."""

    def __init__(self, title: str, framework: str, stack: ExitStack) -> None:
        self.title, self.framework, self._stack = title, framework, stack
        self.clock = ratelimit.ManualClock()
        self.names: dict[str, Any] = {}
        self.store: str | None = None
        self.prefix = uuid.uuid4().hex
        stack.enter_context(use_clock(self.clock))

    def __getitem__(self, name: str) -> Any:
        return self.names[name]

    def start(self, *changes: Change, more: str = "", middleware: str = "") -> Any:
        """Returns the application after these replacements, with `more` code, and in Django one more `middleware`."""
        program = pasted(RECIPES[self.title] + more)
        for old, new in changes:
            assert old in program, old
            program = program.replace(old, new)
        program = deployed(program, self.store or "memory://", self.prefix if self.store else uuid.uuid4().hex)
        module = ModuleType("pasted_main")
        self.names = vars(module)
        self.names["ratelimit"] = ratelimit
        if self.framework == "FastAPI":
            exec(program, self.names)
            return self["app"]

        port = Port()
        self.names.update(port=port, g=flask.g, flask_app=flask.Flask("shop"))
        program = program.replace("app = FastAPI()", "app = port").replace(".fastapi()", "")
        is_async = "await " in re.sub("#.*", "", program)
        if not is_async:
            program = program.replace("async def ", "def ")
        exec(program, self.names)
        if self.framework == "Flask":
            return self._flask(port, self["flask_app"])
        sys.modules[module.__name__] = module
        self._stack.callback(sys.modules.pop, module.__name__, None)
        return self._django(port, is_async, [f"{module.__name__}.{middleware}"] if middleware else [])

    def _flask(self, port: Port, app: flask.Flask) -> flask.Flask:
        if port.limit is not None:
            exec(inline("limit.init_app"), {"limit": port.limit, "app": app})
        for method, url, dependencies, handler in port.routes:

            def view(handler: Any = handler, **arguments: str) -> str:
                return json.dumps(view_of(handler, flask.request, arguments))

            vars(view).update(vars(handler))  # The mark of `@exempt`.
            for dependency in reversed(dependencies):
                if isinstance(dependency, RateLimit):
                    view = eval(inline("@limit.flask")[1:], {"limit": dependency})(view)
                else:
                    app.before_request(lambda hook=dependency.dependency: hook(flask.request))
            app.add_url_rule(url, url, view, methods=[method])
        return app

    def _django(self, port: Port, is_async: bool, middleware: list[str]) -> Any:
        settings: dict[str, Any] = {}
        if port.limit is not None:
            exec(inline("RATELIMIT ="), {"limit": port.limit}, settings)
        urls = []
        for _, url, dependencies, handler in port.routes:
            view = django_view(handler, is_async)
            for dependency in reversed(dependencies):
                if isinstance(dependency, RateLimit):
                    view = eval(inline("@limit.django")[1:], {"limit": dependency})(view)
                else:
                    view = after(dependency.dependency, view)
            urls.append(path(url.removeprefix("/"), view))
        settings["MIDDLEWARE"] = [
            "django.contrib.sessions.middleware.SessionMiddleware",
            "django.contrib.auth.middleware.AuthenticationMiddleware",
            "ratelimit.web.django.RateLimitMiddleware",
            *middleware,
        ]
        return self._stack.enter_context(django_site("asgi" if is_async else "wsgi", urls, **settings))


def django_view(handler: Callable[..., Any], is_async: bool) -> Any:
    def view(request: Any, **arguments: str) -> HttpResponse:
        return HttpResponse(json.dumps(view_of(handler, request, arguments)))

    async def async_view(request: Any, **arguments: str) -> HttpResponse:
        return HttpResponse(json.dumps(await view_of(handler, request, arguments)))

    chosen = async_view if is_async else view
    vars(chosen).update(vars(handler))  # The mark of `@exempt`.
    return chosen


def after(hook: Callable[[Any], None], view: Any) -> Any:
    def hooked(request: Any, **arguments: str) -> Any:
        hook(request)
        return view(request, **arguments)

    return hooked


@pytest.fixture
def recipe(request: pytest.FixtureRequest) -> Iterator[Recipe]:
    with ExitStack() as stack:
        yield Recipe(*request.param, stack)


def paste(title: str, *frameworks: str) -> pytest.MarkDecorator:
    """Runs a test with this section's `recipe` in each of these frameworks, by default in all."""
    frameworks = frameworks or FRAMEWORKS
    return pytest.mark.parametrize("recipe", [(title, each) for each in frameworks], indirect=True, ids=frameworks)


def via_proxy(forwarded_for: str, peer: str = "10.0.0.1") -> Any:
    """Returns the arguments of a request that arrives through a proxy."""
    return {"peer": peer, "lines": [("x-forwarded-for", forwarded_for.encode())]}
