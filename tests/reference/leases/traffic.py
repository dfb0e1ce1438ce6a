"""Random traffic of leases: duplicated and late commands, on a key that also holds anonymous grants."""

from dice import Dice

from leases.case import ID_BYTES, Leases
from leases.store import WIDE_LIMIT

STEPS = 1_000
ACTIONS = [("acquire", 36), ("renew", 18), ("drop", 10), ("bury", 4), ("late", 12), ("check", 8), ("release", 4)]


def random_leases(seed: int, index: int) -> Leases:
    dice = Dice(seed, index)
    # A log in Redis has 32 grants in a chunk, so the first kind spans several.
    limit, lease_ms, pause_ms = [(200, 2_000, 6), (3, 1_000, 150), (40, 1_000, 12)][index % 3]
    case = Leases(f"random-{seed}-{index}", "Random traffic.", limit, lease_ms)
    case.at(dice.one_of([0, 1_767_225_600_000]))
    used, holders, anonymous = ["first"], [], []
    while len(case.steps) < STEPS:
        if dice.chance(70):
            case.at(case.now_ms + dice.between(1, pause_ms))
        action = dice.weighted(ACTIONS)
        if dice.below(400) == 0:
            disturb(case, dice)
        elif action == "acquire":
            used.append("".join(chr(dice.below(256)) for _ in range(ID_BYTES)))
            if case.put(used[-1])["kind"] == "allowed":
                holders.append(used[-1])
        elif action == "renew" and holders:
            case.put(dice.one_of(holders[-limit:]), limit=dice.one_of([WIDE_LIMIT, limit, dice.between(1, limit)]))
        elif action in ("drop", "bury") and holders:
            name = dice.one_of(holders[-limit:])
            holders.remove(name)
            getattr(case, action)(name)
        elif action == "late":
            dice.one_of([case.put, case.drop, case.bury])(dice.one_of(used[-2 * limit :]))
        elif action == "check":
            made = case.check()
            if made["kind"] == "allowed":
                anonymous.append(made["at_ms"])
        elif action == "release" and anonymous:
            at_ms = dice.one_of(anonymous[-5:])
            anonymous.remove(at_ms)
            case.release(at_ms)
        duplicate_last(case, dice)
    return case


def disturb(case: Leases, dice: Dice) -> None:
    if dice.chance(60):
        case.block(dice.spread(1, case.store.lease_ms // 4))
    else:
        case.reset()


def duplicate_last(case: Leases, dice: Dice) -> None:
    if case.steps and "id" in case.steps[-1] and dice.chance(15):
        step = case.steps[-1]
        getattr(case, step["op"])(bytes.fromhex(step["id"]).decode("latin-1"))
