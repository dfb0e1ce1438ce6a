"""Two versions of the AI guide's gateway share one Redis, as in a rolling deploy."""

from collections import Counter
from pathlib import Path

import pytest
import redis_server
from ai_gateway import MODEL, SECTION, Gateway, body_of, running

pytestmark = pytest.mark.slow

ADD_A_LIMIT = {
    "async def metered(": """
daily = shared("sliding 800/day", name="daily", store=REDIS)
per_day = limits.limit(lambda r: daily.with_limits("sliding 800/day"), name="daily", cost=estimate)

async def metered(""",
    "    _month:": "    _day: Annotated[None, per_day.fastapi()],\n    _month:",
    "        per_month.settle(": "        per_day.settle(request, used)\n        per_month.settle(",
}


@pytest.mark.parametrize(
    ("edits", "charged", "expected"),
    [
        pytest.param({'"tokens": 5000': '"tokens": 5800'}, {"rate": 4200}, (2, 2), id="raises the tokens per minute"),
        pytest.param({'"quota": 10_000': '"quota": 10_800'}, {"quota": 9200}, (2, 2), id="raises the quota"),
        pytest.param(ADD_A_LIMIT, {"quota": 7200}, (5, 2), id="adds a limit"),
    ],
)
def test_a_rolling_deploy_keeps_the_usage_and_the_limits(
    own_redis: redis_server.Server,
    tmp_path: Path,
    edits: dict[str, str],
    charged: dict[str, int],
    expected: tuple[int, int],
) -> None:
    old_code = new_code = SECTION.block("python") + MODEL
    for part, replacement in edits.items():
        assert new_code.count(part) == 1, part
        new_code = new_code.replace(part, replacement)
    allowed: Counter[Gateway] = Counter()

    def ask_once(gateway: Gateway) -> None:
        """Sends a request that reserves and costs 400 tokens."""
        allowed[gateway] += gateway.ask(body_of("open usage", max_tokens=398)).status == 200
        cost = 400 * allowed.total()
        assert gateway.settled() == charged.get("quota", 0) + cost
        assert gateway.used_this_minute() == charged.get("rate", 0) + cost

    with running(own_redis, tmp_path / "old", old_code) as old, running(own_redis, tmp_path / "new", new_code) as new:
        for limiter, cost in charged.items():
            getattr(old, limiter).charge("acme", cost)
        for gateway in [old, *[old, new] * 5]:
            ask_once(gateway)
    assert (allowed[old], allowed[new]) == expected
