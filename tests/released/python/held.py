"""Settling once, decisions as JSON, and decorators that wait. Released lines stay as they are."""

import asyncio
import json

import ratelimit
from ratelimit import Decision, Limiter
from typing_extensions import assert_type

tokens = Limiter("bucket 10000 + 1/day")
held = ratelimit.check_all((tokens, "ada", 4000))
assert assert_type(held.settle(limiter=tokens, cost=500), int) == -3500
assert assert_type(held.cancel(), int) == 0
assert assert_type(asyncio.run(held.asettle(limiter=tokens, cost=500)), int) == 0
assert assert_type(asyncio.run(held.acancel()), int) == 0

assert Decision(**json.loads(json.dumps(held.decisions[0].to_dict()))) == held.decisions[0]


@ratelimit.limit("5/second", timeout=1.5)
@tokens.limit(timeout=None)
def double(number: int) -> int:
    return 2 * number


assert assert_type(double(2), int) == 4
