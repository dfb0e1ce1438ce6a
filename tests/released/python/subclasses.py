"""Subclasses, UUID keys and the registration of metrics. Released lines stay as they are."""

import uuid

from prometheus_client import CollectorRegistry
from ratelimit import Limiter, SharedLimiter
from ratelimit.metrics.prometheus import register


class Daily(Limiter):
    def __init__(self, permits: int) -> None:
        super().__init__(f"sliding {permits}/day", max_identities=10)


class Tenant(SharedLimiter):
    def __init__(self, *, tenant: str) -> None:
        super().__init__("sliding 5/day", name=tenant, store="memory://")


limiters: dict[str, Limiter | SharedLimiter] = {"daily": Daily(5), "tenant": Tenant(tenant="acme")}
for limiter in limiters.values():
    assert limiter.check(uuid.uuid4()).remaining == 4
register(limiters=limiters, registry=CollectorRegistry())
