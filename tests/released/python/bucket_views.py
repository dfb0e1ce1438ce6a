"""Views that give a token bucket another capacity and rate. Released lines stay as they are."""

from ratelimit import Limiter, ManualClock, shared

clock = ManualClock()
slow = Limiter("bucket 10 + 1/second", clock=clock)
fast = slow.with_limits("bucket 1000 + 100/second")
assert slow.check("ada", cost=10).allowed
assert fast.remaining("ada") == 990
clock.advance(100)
assert (slow.remaining("ada"), fast.remaining("ada")) == (0, 1000)

stored = shared("bucket 10 + 1/day", name="buckets", store="memory://")
assert stored.check("ada", cost=2).allowed
for capacity, remaining in [(1000, 998), (5, 3), (0, 0)]:
    assert stored.with_limits(f"bucket {capacity} + 1/hour").remaining("ada") == remaining
