"""Makes random worlds with late charges and their refunds. Every store that can backdate replays them."""

from dice import Dice
from policy import MAX_U32
from quotas.bucket_traffic import BucketTraffic
from quotas.calendar_traffic import CalendarTraffic
from quotas.case import Caller, World
from quotas.traffic import Traffic


class Amendments:
    """Puts late charges between the steps of other traffic."""

    def __init__(self, traffic: Traffic) -> None:
        self.traffic, self.dice = traffic, traffic.dice
        self.charges: list[tuple[Caller, str, int, int]] = []

    def step(self) -> None:
        if self.dice.chance(60):
            self.traffic.step()
        elif self.charges and self.dice.chance(30):
            self.take_back()
        else:
            self.charge()

    def charge(self) -> None:
        traffic, dice = self.traffic, self.dice
        caller, key = traffic.view(dice.one_of(traffic.limiters)), dice.one_of(traffic.keys)
        traffic.move_time(caller)
        # A late charge adds to what a bucket lacked at its time, which a store forgets when it drops the idle key.
        caller.usage(traffic.now, key=key)
        has_bucket = any(policy["algorithm"] == "token_bucket" for policy in caller.model.configuration)
        if has_bucket and not caller.is_live(key):
            caller.charge(traffic.now, 1, key=key)
        at_ms = max(0, traffic.now - traffic.span(caller) // dice.one_of((1, 4, 50)))
        age_ms = dice.one_of((0, traffic.now - at_ms, traffic.span(caller)))
        permits = min(MAX_U32, traffic.true_cost(caller))
        caller.amend(traffic.now, permits, at_ms, key=key, age_ms=age_ms)
        caller.usage(traffic.now, key=key)
        self.charges.append((caller, key, permits, min(at_ms, max(0, traffic.now - age_ms))))

    def take_back(self) -> None:
        caller, key, permits, at_ms = self.charges.pop(-self.dice.spread(1, len(self.charges)))
        self.traffic.move_time(caller)
        caller.amend(self.traffic.now, -self.dice.one_of((permits, self.dice.between(1, permits))), at_ms, key=key)
        caller.usage(self.traffic.now, key=key)


def random_amendments(seed: int, index: int) -> World:
    """Makes world number `index` of a seed. They have plain policies, views of buckets and calendars in turn."""
    dice = Dice(seed, index)
    world = World(f"random-amendments-{seed}-{index}", f"Random world {index} of seed {seed}.")
    if index % 3 == 0:
        traffic = Traffic(dice, world, portable=True, composed=False)
    elif index % 3 == 1:
        traffic = BucketTraffic(dice, world, portable=True)
    else:
        traffic = CalendarTraffic(dice, world, portable=True, with_usage=True)
    amendments = Amendments(traffic)
    for _ in range(dice.between(20, 60)):
        amendments.step()
    return world
