"""The requests session of the guide, and that of the adapter's docstring."""

import doctest
import inspect
import re
from collections.abc import Iterator
from typing import Any

import manual
import pytest
from paced_api import Api, serve
from requests import Session, exceptions
from requests.adapters import HTTPAdapter
from urllib3 import Retry

from ratelimit import Limiter, RateLimited
from ratelimit.requests import PacedAdapter

EXAMPLES = {
    "guide": manual.page("docs/guides/pacing.md").section("Pace an HTTP client").block("python"),
    "docstring": doctest.script_from_examples(inspect.getdoc(PacedAdapter) or ""),
}


@pytest.fixture
def api(monkeypatch: pytest.MonkeyPatch) -> Iterator[Api]:
    yield from serve(monkeypatch)


@pytest.fixture(params=EXAMPLES)
def session(request: pytest.FixtureRequest, api: Api) -> Iterator[Session]:
    """The example's session, with a limit of one request."""
    code = EXAMPLES[request.param].replace("redis://localhost:6379", "memory://")
    names: dict[str, Any] = {"Limiter": Limiter}
    exec(code.replace("bucket 2 + 100/second", "sliding 1/day"), names)
    with names["session"] as session:
        yield session


def test_both_schemes_are_paced(session: Session, api: Api) -> None:
    assert session.get(api.url).status_code == 200
    for scheme in ("http", "https"):
        with pytest.raises(RateLimited):
            session.get(f"{scheme}://{api.key}")


def test_an_adapter_that_is_mounted_later_replaces_the_paced_one(session: Session, api: Api) -> None:
    session.mount("http://", HTTPAdapter(max_retries=3))
    assert [session.get(api.url).status_code for _ in range(3)] == [200] * 3


def test_an_earlier_adapter_for_a_longer_prefix_replaces_the_paced_one(api: Api) -> None:
    with Session() as session:
        session.mount(api.url, HTTPAdapter(max_retries=3))
        session.mount("http://", PacedAdapter(Limiter("sliding 1/day"), timeout=0))
        assert [session.get(api.url).status_code for _ in range(3)] == [200] * 3


@pytest.mark.parametrize("prefix", ["http://", "http://127.0.0.1"])
def test_another_adapter_inside_a_paced_one_is_paced(prefix: str, api: Api) -> None:
    calls = Limiter("sliding 3/day")
    with Session() as session:
        session.mount("http://", PacedAdapter(calls, timeout=0))
        assert session.get(api.url).status_code == 200
        retrying = HTTPAdapter(max_retries=Retry(total=1, status_forcelist=[500]))
        session.mount(prefix, PacedAdapter(calls, adapter=retrying, timeout=0))
        api.replies.append((500, {}))
        # The inner adapter repeats this request, with a further permit.
        assert session.get(api.url).status_code == 200
        with pytest.raises(RateLimited):
            session.get(api.url)
    assert len(api.paths) == 3


def retrying_session(calls: Limiter, retry: Retry, timeout: float = 0) -> Session:
    session = Session()
    session.mount("http://", PacedAdapter(calls, adapter=HTTPAdapter(max_retries=retry), timeout=timeout))
    return session


@pytest.mark.parametrize(("status", "error"), [(502, exceptions.RetryError), (0, exceptions.ConnectionError)])
def test_a_retry_without_a_permit_is_not_sent(status: int, error: type[Exception], api: Api) -> None:
    api.replies += [(status, {})] * 6
    with retrying_session(Limiter("sliding 3/day"), Retry(total=5, status_forcelist=[502])) as session:
        with pytest.raises(error):
            session.get(api.url)
        with pytest.raises(RateLimited):
            session.get(api.url)
    assert len(api.paths) == 3


def test_a_retry_waits_for_its_permit(api: Api) -> None:
    calls = Limiter("sliding 1/50ms; sliding 9/day")
    api.replies += [(502, {})] * 2
    with retrying_session(calls, Retry(total=5, status_forcelist=[502]), timeout=60) as session:
        assert session.get(api.url).status_code == 200
    assert calls.usage(api.key)[1].used == 3


def test_an_adapter_retries_freely_where_it_is_not_paced(api: Api) -> None:
    calls, retry = Limiter("sliding 1/day"), Retry(total=5, status_forcelist=[502])
    adapter = HTTPAdapter(max_retries=retry)
    with Session() as paced, Session() as plain:
        paced.mount("http://", PacedAdapter(calls, adapter=adapter, timeout=0))
        plain.mount("http://", adapter)
        paced.get(api.url)
        api.replies += [(502, {})] * 2
        assert plain.get(api.url).status_code == 200
    assert type(retry) is Retry


def test_the_retry_of_the_docstring_leaves_a_429_to_the_pause(api: Api) -> None:
    advised = re.search(r"`max_retries=(.*?)`", inspect.getdoc(PacedAdapter))[1]
    api.replies += [(0, {}), (429, {"retry-after": "600"})]
    with retrying_session(Limiter("sliding 9/day"), eval(advised)) as session:
        assert session.get(api.url).status_code == 429
        with pytest.raises(RateLimited):
            session.get(api.url)
    assert len(api.paths) == 2
