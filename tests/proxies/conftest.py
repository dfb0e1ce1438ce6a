from collections.abc import Iterator

import pytest
import redis_server
import services


@pytest.fixture(scope="session", params=[services.fastapi, services.express])
def ports(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[services.Ports]:
    """Two processes of one framework, which share a Redis."""
    with redis_server.running() as redis, request.param(tmp_path_factory.mktemp("service"), redis.url) as started:
        yield started
