"""Makes random worlds with views, charges, settlements, blocks, lockouts and check_all."""

import policy_text
from dice import Dice
from policy import MAX_BLOCK_MS, MAX_NOW_MS, MAX_U32
from quotas.case import Caller, World
from random_world import LIMITS, STARTS, large_policy, small_policy

OPS = (
    ("check", 30),
    ("peek", 6),
    ("charge", 12),
    ("settle", 16),
    ("block", 5),
    ("refund", 4),
    ("remaining", 4),
    ("reset", 2),
)
TABLE_OPS = (("sweep", 3), ("count", 3), ("restore", 2))


class Traffic:
    """Chooses the steps of a world. Those of a portable world need nothing, so every store can replay them."""

    def __init__(self, dice: Dice, world: World, portable: bool, composed: bool) -> None:
        self.dice, self.world, self.portable, self.composed = dice, world, portable, composed
        self.ops = (*OPS, ("check_all", 10 if composed else 0), *(() if portable else TABLE_OPS))
        self.limiters = [self.new_limiter() for _ in range(dice.one_of((1, 1, 2, 3)))]
        self.keys = "abcde"[: 1 + dice.spread(0, 4)]
        self.now = MAX_NOW_MS - dice.spread(1, 2**36) if not portable and dice.chance(5) else dice.one_of(STARTS)
        self.held: list[tuple[int, str]] = []

    def policies(self) -> list[dict]:
        make = large_policy if self.dice.chance(8) else small_policy
        return [make(self.dice) for _ in range(self.dice.one_of((1, 1, 1, 2, 2, 3, 4)))]

    def new_limiter(self) -> Caller:
        dice, policies, options = self.dice, self.policies(), {}
        if not self.portable and dice.chance(50):
            options["max_identities"] = dice.between(1, 3)
        if self.composed and dice.chance(25):
            options["lockout_ms"] = dice.spread(1, 100_000)
        return self.world.limiter(policy_text.write(policies), **options)

    def view(self, limiter: Caller) -> Caller:
        dice = self.dice
        if dice.chance(60):
            return limiter
        limits = LIMITS if self.portable else (0, *LIMITS, 40)
        policies = limiter.model.configuration
        changed = [{**policy, "limit": dice.one_of(limits)} if "limit" in policy else policy for policy in policies]
        return limiter.view(policy_text.write(changed))

    def span(self, caller: Caller) -> int:
        period = self.dice.one_of(caller.model.policies).period
        return self.dice.between(1, max(1, min(MAX_BLOCK_MS, period * self.dice.one_of((1, 2, 8, 16)) // 8)))

    def cost(self, caller: Caller) -> int:
        limit = min(policy.limit for policy in caller.model.policies)
        return min(MAX_U32, limit + 1) if self.dice.chance(4) else self.dice.spread(1, max(1, limit))

    def true_cost(self, caller: Caller) -> int:
        return MAX_U32 if self.dice.chance(2) else min(MAX_U32, self.cost(caller) * self.dice.one_of((1, 1, 2, 4)))

    def move_time(self, caller: Caller) -> None:
        dice = self.dice
        wait = self.world.steps[-1]["expect"].get("retry_after_ms") if self.world.steps else None
        if wait and wait <= MAX_BLOCK_MS and dice.chance(40):
            self.now += wait - dice.below(2)
        elif dice.chance(25):
            self.now += self.span(caller)
        elif not self.portable and dice.chance(6):
            self.now -= self.span(caller)
        self.now = max(0, min(MAX_NOW_MS, self.now))

    def crowd(self) -> None:
        """Makes more rows than one slice of a sweep tests, so that later calls meet an unfinished sweep."""
        for number in range(300):
            self.dice.one_of((Caller.charge, Caller.block))(self.limiters[0], self.now, 1, key=f"key {number}")

    def overfill(self) -> None:
        """Charges a log for about two windows, often enough that its entries merge, and watches from a higher view."""
        dice, window = self.dice, self.dice.spread(300, 100_000)
        low = self.world.limiter(f"sliding {dice.spread(1, 40)}/{window}ms")
        high = low.view(f"sliding 1000/{window}ms")
        self.limiters.append(low)
        for _ in range(400):
            self.now += dice.between(0, window // 100)
            self.held.append((low.charge(self.now, dice.between(1, 3)), "a"))
            high.peek(self.now, 1)
            if dice.chance(10):
                self.refund()

    def step(self) -> None:
        dice = self.dice
        caller = self.view(dice.one_of(self.limiters))
        self.move_time(caller)
        getattr(self, dice.weighted(self.ops))(caller, dice.one_of(self.keys))

    def check(self, caller: Caller, key: str) -> None:
        number = caller.check(self.now, self.cost(caller), key=key)
        if self.world.steps[number]["expect"]["kind"] == "allowed" or self.dice.chance(10):
            self.held.append((number, key))

    def peek(self, caller: Caller, key: str) -> None:
        caller.peek(self.now, self.cost(caller), key=key)

    def charge(self, caller: Caller, key: str) -> None:
        self.held.append((caller.charge(self.now, self.true_cost(caller), key=key), key))

    def block(self, caller: Caller, key: str) -> None:
        ms = self.span(caller)
        if min(self.now + ms, MAX_NOW_MS) <= max(self.now, caller.model.sweep_time):
            # A block that is already over can leave an idle row, which an unfinished sweep may or may not remove.
            # These two calls start the sweep that is due, and finish it.
            caller.remaining(self.now, key=key)
            caller.len()
        caller.block(self.now, ms, key=key)

    def take_held(self) -> tuple[Caller, int, str]:
        """Picks an earlier decision. A portable world uses each one once."""
        place = -self.dice.spread(1, len(self.held))
        number, key = self.held.pop(place) if self.portable or self.dice.chance(80) else self.held[place]
        return self.view(self.limiters[self.world.steps[number]["limiter"]]), number, key

    def settle(self, *_: object) -> None:
        if self.held:
            caller, number, key = self.take_held()
            lower = self.dice.below(self.world.steps[number]["cost"])
            caller.settle(self.now, number, lower if self.dice.chance(65) else self.true_cost(caller), key=key)

    def refund(self, *_: object) -> None:
        if self.held:
            caller, number, key = self.take_held()
            caller.refund(self.now, number, key=key)

    def check_all(self, *_: object) -> None:
        dice = self.dice
        pairs = [(dice.one_of(self.limiters), dice.one_of(self.keys)) for _ in range(dice.between(2, 4))]
        views = [(self.view(limiter), key) for limiter, key in (pairs if dice.chance(5) else dict.fromkeys(pairs))]
        self.world.check_all(self.now, [(view, key, self.cost(view)) for view, key in views])

    def remaining(self, caller: Caller, key: str) -> None:
        caller.remaining(self.now, key=key)

    def reset(self, caller: Caller, key: str) -> None:
        if not self.portable or caller.is_live(key):
            caller.reset(key=key)

    def sweep(self, caller: Caller, _: str) -> None:
        caller.sweep(self.now)

    def count(self, caller: Caller, _: str) -> None:
        caller.len()
        caller.stats()

    def restore(self, caller: Caller, _: str) -> None:
        if caller.model.len() <= 1:
            caller.save()
        caller.restore(self.now, caller.model.save())


def random_quotas(seed: int, index: int) -> World:
    """Makes world number `index` of a seed. Every second is portable; every sixth has no lockout or check_all."""
    dice = Dice(seed, index)
    world = World(f"random-{seed}-{index}", f"Random world {index} of seed {seed}.")
    traffic = Traffic(dice, world, portable=index % 2 == 0, composed=index % 6 > 0)
    if index % 30 == 28:
        traffic.overfill()
    if index % 30 == 29:
        traffic.crowd()
    for _ in range(dice.between(20, 80)):
        traffic.step()
    return world
