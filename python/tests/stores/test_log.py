"""The log has one line for the outage of a store, however many limiters use it."""

import time

import pytest
from conftest import Redis
from redis import Redis as Client

from ratelimit import redis_through, shared

NOTE = " (this line also stands for the store's other limits)"


@pytest.mark.parametrize("is_own_client", [False, True])
def test_an_outage_is_logged_per_store_and_a_lost_write_per_limiter(
    own_redis: Redis, is_own_client: bool, caplog: pytest.LogCaptureFixture
) -> None:
    with Client.from_url(own_redis.url) as client:
        store = redis_through(client.execute_command) if is_own_client else own_redis.url
        limiters = [shared("9/day", name=f"tenant{n}", store=store) for n in range(50)]
        # Writes fail with one and the same error, and the server goes on replying.
        client.config_set("min-replicas-to-write", 1)
        began = time.monotonic()
        assert all(limiter.check("ada").degraded for limiter in limiters)
        failures = [line for line in caplog.messages if line.endswith(NOTE)]
        assert 1 <= len(failures) == len(caplog.messages) <= 1 + time.monotonic() - began
        for limiter in limiters:
            limiter.charge("ada", 1)
        assert caplog.text.count("charges and blocks may be lost") == 50
        client.config_set("min-replicas-to-write", 0)
        assert not any(limiter.check("ada").degraded for limiter in limiters)
    assert caplog.text.count("works again") == caplog.text.count("works again" + NOTE) == 1
