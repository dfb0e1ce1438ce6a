"""Makes random worlds whose views change the capacity and the rate of token buckets."""

import policy_text
from case import bucket
from dice import Dice
from policy import MAX_BUCKET_UNITS, MAX_U32, MAX_WINDOW_MS
from quotas.case import Caller, World
from quotas.traffic import Traffic
from random_world import LENGTHS, LIMITS, small_policy


class BucketTraffic(Traffic):
    def __init__(self, dice: Dice, world: World, portable: bool) -> None:
        super().__init__(dice, world, portable, composed=True)
        self.ops += (("usage", 6),)

    def policies(self) -> list[dict]:
        dice = self.dice
        period_ms = MAX_WINDOW_MS if dice.chance(5) else dice.one_of(LENGTHS)
        policies = [small_policy(dice) for _ in range(dice.one_of((0, 0, 0, 1, 1, 3)))]
        policies.insert(dice.below(len(policies) + 1), bucket(dice.one_of(LIMITS), dice.between(1, 5), period_ms))
        return policies

    def view(self, limiter: Caller) -> Caller:
        if self.dice.chance(25):
            return limiter
        return limiter.view(policy_text.write([self.changed(policy) for policy in limiter.model.configuration]))

    def changed(self, policy: dict) -> dict:
        dice = self.dice
        limit = dice.one_of((*LIMITS, 40, 200) if self.portable else (0, *LIMITS, 40, 200))
        if policy["algorithm"] != "token_bucket":
            return {**policy, "limit": limit}
        period_ms = policy["refill_period_ms"]
        if dice.chance(3):
            return bucket(min(MAX_U32, MAX_BUCKET_UNITS // period_ms), MAX_U32, period_ms)
        scale = dice.one_of((1, 1, 60)) if period_ms < MAX_WINDOW_MS else 1
        return bucket(limit, (policy["refill"] + dice.one_of((0, 1, 7, 300))) * scale, period_ms * scale)

    def usage(self, caller: Caller, key: str) -> None:
        caller.usage(self.now, key=key)


def random_buckets(seed: int, index: int) -> World:
    """Makes world number `index` of a seed. Every second is portable."""
    dice = Dice(seed, index)
    world = World(f"random-buckets-{seed}-{index}", f"Random world {index} of seed {seed}.")
    traffic = BucketTraffic(dice, world, portable=index % 2 == 0)
    for _ in range(dice.between(20, 60)):
        traffic.step()
    return world
