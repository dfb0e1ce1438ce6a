"""Calendar and stepped policies, and usage. Released lines stay as they are."""

import asyncio

from ratelimit import Limiter, Usage, shared

api = Limiter("sliding 1000000/day by minute; 10000/month from day 15 in UTC+05:30")
step: str | None = api.policies[0].step
period: str | None = api.policies[1].period
assert (step, period) == ("minute", "month from day 15 in UTC+05:30")

stored = shared("10000/month", name="usage", store="memory://")
items: tuple[Usage, ...] = api.usage("acme") + api.usage_at("acme", 0) + stored.usage("acme")
for item in items + asyncio.run(api.ausage("acme")) + asyncio.run(stored.ausage("acme")):
    numbers: list[int] = [item.policy, item.limit, item.used, item.remaining, item.reset_after_ms]
    seconds: float = item.reset_after
    blocked: bool = item.blocked
