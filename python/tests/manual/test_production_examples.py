"""An example that passes a store also says what happens when it fails, in every language. The default fails open."""

import re

import manual
import pytest

# The migration guides fence the code of other libraries as `py`, `javascript` or `typescript`.
NOT_OURS = {"", "text", "console", "sh", "py", "javascript", "typescript"}
COMMENT = re.compile(r"(?:^|\s)(?:#|//|--) .*", re.MULTILINE)
# `memory://` counts too: readers replace that URL, and keep the rest.
STORE = re.compile(
    r"""\bstore[=:]                 # a keyword argument or a property
      | [{,]\s*store\s*[,}=](?!\s*strlen)  # JavaScript's shorthand, or a field in Lua
      | \.(?:store|address)\((?!\))  # a builder
      | ["']store["']               # an option by name
      | \bpath\s*[:=]\s*["']/       # the file store in Ruby, PHP and Lua
      | _STORAGE_URI                # Flask's setting
    """,
    re.VERBOSE | re.IGNORECASE,
)
ON_STORE_ERROR = re.compile(r"^.*on_?store_?error", re.MULTILINE | re.IGNORECASE)
LOCAL_BY_DEFAULT = re.compile(r"\bconcurrency(?:\(|::)|_concurrency_open", re.IGNORECASE)
EXEMPT = {
    "docs/guides/own-database.md",  # A swap store never fails open.
    "docs/guides/tests.md",  # Its examples are not for production.
}


def fails_open(block: str) -> bool:
    """Returns whether a block passes more stores than it has choices for their failure."""
    code = COMMENT.sub("", block)
    choices = len(ON_STORE_ERROR.findall(code)) + len(LOCAL_BY_DEFAULT.findall(code))
    return len(STORE.findall(code)) > choices


def test_each_example_with_a_store_sets_on_store_error() -> None:
    pages = manual.pages()
    assert "docs/guides/login.md" in [page.name for page in pages]
    faults = [
        f"{page.name}:{fence.line}:\n{fence.code}"
        for page in pages
        if page.name not in EXEMPT
        for fence in page.fences()
        if fence.language not in NOT_OURS and fails_open(fence.code)
    ]
    assert not faults, "\n".join(faults)


@pytest.mark.parametrize(
    ("store", "choice"),
    [
        ('shared("1/s", store=REDIS', ', on_store_error="local"'),
        ('shared(store=A, on_store_error="deny")\nshared(store=B', ', on_store_error="local"'),
        ('store="memory://"', ', on_store_error="local"'),
        ('{"store": REDIS', ', "on_store_error": "local"'),
        ("{ store: process.env.REDIS_URL", ', onStoreError: "local"'),
        ("{ name, store,", ' onStoreError: "local"'),
        ("Options::new().address(url)", ".on_store_error(OnStoreError::Local)"),
        ("ratelimit.Store(url)", ", ratelimit.OnStoreError(ratelimit.LocalOnError)"),
        ('{{"store", 5, store, strlen(store)}', ', {"on_store_error", 14, "local", 5}'),
        ("path: '/run/app'", ", onStoreError: 'local'"),
        ("{ store = url", ', on_store_error = "local"'),
    ],
)
def test_the_check_reads_each_language(store: str, choice: str) -> None:
    assert fails_open(store)
    assert fails_open(f"{store}  # {choice}")
    assert not fails_open(store + choice)
