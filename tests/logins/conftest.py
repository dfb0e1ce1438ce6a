import functools
from collections.abc import Callable, Iterator
from contextlib import ExitStack

import pytest
import redis_server
from hooks import Hook
from passwords import Passwords, serving
from programs import command_line
from ratelimit.testing import ManualClock, clear_limits, use_clock
from users import User

from databases import running


def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    """All tests share their servers and one Redis, so those that kill it come last."""
    items.sort(key=lambda item: "outage" in item.fixturenames)


@pytest.fixture(scope="session")
def redis() -> Iterator[redis_server.Server]:
    with redis_server.running() as server:
        yield server


@pytest.fixture
def clock() -> Iterator[ManualClock]:
    """The clock of the limiters in this process, which are cleared after the test."""
    clock = ManualClock()
    with use_clock(clock):
        yield clock
        clear_limits()


@pytest.fixture
def outage(redis: redis_server.Server) -> None:
    redis.kill()


@pytest.fixture(scope="session")
def passwords() -> Iterator[Passwords]:
    with serving() as service:
        yield service


@pytest.fixture
def compared(passwords: Passwords) -> list[str]:
    """The passwords that the servers have compared during the test."""
    passwords.compared.clear()
    return passwords.compared


@pytest.fixture(scope="session")
def new_user(
    redis: redis_server.Server, passwords: Passwords, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Callable[[Hook], User]]:
    """Starts two processes of a program when it is first needed."""
    with ExitStack() as servers:

        @functools.cache
        def ports_of(program) -> list[int]:
            line = command_line(program(tmp_path_factory.mktemp(program.__name__)), redis.url, passwords.port)
            return [servers.enter_context(running(line, "listening on")) for _ in range(2)]

        yield lambda hook: User(hook, ports_of(hook.program), passwords)


@pytest.fixture
def user(hook: Hook, new_user: Callable[[Hook], User]) -> User:
    return new_user(hook)
