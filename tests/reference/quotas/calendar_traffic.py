"""Makes random worlds with calendar windows and stepped sliding windows."""

from dice import Dice
from periods import OFFSETS_MINUTES, Calendar, utc_ms
from policy import STEPS_MS, calendar_window
from quotas.case import Caller, World
from quotas.traffic import Traffic
from random_world import LIMITS, small_policy


def calendar_policy(dice: Dice) -> dict:
    unit = dice.one_of(("day", "week", "month", "month", "year"))
    start = {"week": dice.below(7), "month": 30 - dice.spread(0, 30)}.get(unit, 0)
    offset = dice.one_of(OFFSETS_MINUTES) if unit == "day" or dice.chance(60) else 0
    return calendar_window(dice.one_of(LIMITS), Calendar(unit, start, offset))


def stepped_policy(dice: Dice) -> dict:
    step_ms = dice.one_of(STEPS_MS)
    window = {"window_ms": dice.spread(2, 30) * step_ms, "step_ms": step_ms}
    return {"algorithm": "sliding_window", "limit": dice.one_of(LIMITS), **window}


class CalendarTraffic(Traffic):
    def __init__(self, dice: Dice, world: World, portable: bool, with_usage: bool) -> None:
        super().__init__(dice, world, portable, composed=True)
        if with_usage:
            self.ops += (("usage", 25),)
        if dice.chance(70):
            self.now = utc_ms(dice.one_of(("2026-12-26", "2028-01-28", "2100-01-28", "9999-12-01")))

    def policies(self) -> list[dict]:
        dice, new = self.dice, (calendar_policy, stepped_policy)
        makers = [dice.one_of(new), *(dice.one_of((*new, small_policy)) for _ in range(dice.spread(0, 3)))]
        return [make(dice) for make in makers]

    def usage(self, caller: Caller, key: str) -> None:
        caller.usage(self.now, key=key)


def random_calendars(seed: int, index: int) -> World:
    """Makes world number `index` of a seed. Every second is portable. From number 8 on, they also have usage."""
    dice = Dice(seed, index)
    world = World(f"random-calendars-{seed}-{index}", f"Random world {index} of seed {seed}.")
    traffic = CalendarTraffic(dice, world, portable=index % 2 == 0, with_usage=index >= 8)
    for _ in range(dice.between(20, 60)):
        traffic.step()
    return world
