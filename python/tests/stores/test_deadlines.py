"""The default deadline, and the long one that replaces it in the tests."""

import pytest
from deadlines import LONG_MS, keyword_defaults
from interpreter import said

from ratelimit import shared


def test_a_test_and_its_programs_get_the_long_deadline():
    program = "import deadlines; print([defaults['deadline_ms'] for defaults in deadlines.keyword_defaults()])"
    assert [defaults["deadline_ms"] for defaults in keyword_defaults()] == [LONG_MS, LONG_MS]
    assert said(program) == f"{[LONG_MS, LONG_MS]}\n"


@pytest.mark.burst
def test_the_default_deadline_is_one_second(own_redis, caplog):
    assert [defaults["deadline_ms"] for defaults in keyword_defaults()] == [1000, 1000]
    with own_redis.stopped():
        assert shared("5/day", name="default", store=own_redis.url).check("ada").degraded
    assert "no answer after 1000 ms" in caplog.text
