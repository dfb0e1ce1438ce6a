"""Swap stores, the status of a cluster, clocks and subclasses."""

import asyncio
import uuid

import ratelimit
from prometheus_client import CollectorRegistry
from ratelimit import Cluster, ClusterStatus, Concurrency, Limiter, SharedLimiter, SwapStore, shared, swap_store
from ratelimit.metrics.prometheus import register
from ratelimit.web import RateLimit


def own_store() -> None:
    """A store over two functions of the user's."""
    values: dict[str, str] = {}

    def load(key: str) -> str | None:
        return values.get(key)

    def swap(key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
        if values.get(key) != old:
            return False
        values[key] = new
        return True

    async def aload(key: str) -> str | None:
        return load(key)

    async def aswap(key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
        return swap(key, old, new, expires_at_ms)

    store: SwapStore = swap_store(load=load, swap=swap, max_concurrency=1)
    assert shared("1/day", name="login", store=store).allow("ada")
    assert asyncio.run(shared("1/day", name="login", store=swap_store(aload, aswap)).acheck("bob"))
    RateLimit("5/minute", name="api", store=store)
    with Concurrency(1, name="jobs", store=store).hold("ada"):
        pass


def cluster_status() -> None:
    """The status of a cluster, with its types."""
    cluster = Cluster.join([], listen="127.0.0.1:0")
    assert cluster.leave()
    status: ClusterStatus = cluster.status()
    fields: tuple[str | None, bool, list[str], list[str]]
    fields = (status.leader, status.is_leader, status.connected, status.missing)
    assert fields == status == (None, False, [], [])

    has_left: bool = Cluster.leave_all() and Cluster.leave_all(0.5) and Cluster.leave_all(timeout=5)
    assert has_left


def clocks() -> None:
    """Clocks for shared limiters and middleware, and clock functions."""
    for clock in (ratelimit.ManualClock(5), lambda: 5):
        assert ratelimit.Limiter("1/day", clock=clock).check("ada").at_ms == 5
        assert ratelimit.shared("9/day", name="clocks", store="memory://", clock=clock).check("ada").at_ms == 5
        RateLimit("1/day", name="clocks", store="memory://", clock=clock)
        assert ratelimit.limit("1/day", clock=clock)(lambda: 5)() == 5


def subclasses() -> None:
    """Subclasses, UUID keys and the registration of metrics."""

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


if __name__ == "__main__":
    own_store()
    cluster_status()
    clocks()
    subclasses()
