from collections.abc import Iterator

from leases.case import Leases
from leases.store import WIDE_LIMIT

NAME = "ids"
PROBES = "Put, drop and bury in a store with lease IDs, alone and on a key that holds anonymous grants."


def cases() -> Iterator[Leases]:
    yield from repeated_commands()
    yield from renewals()
    yield from tombstones()
    yield anonymous_grants()
    yield from blocks_and_resets()


def repeated_commands() -> Iterator[Leases]:
    case = Leases("repeated-put", "A lease counts once, however often its put arrives.", limit=2)
    for now_ms in (0, 0, 1, 500):
        case.at(now_ms).put("a", "allowed 1")
    case.put("b", "allowed 0")
    case.put("c", "denied")
    yield case

    case = Leases("repeated-drop", "A second drop frees no other grant of the same millisecond.", limit=3)
    for name, says in [("a", "allowed 2"), ("b", "allowed 1"), ("c", "allowed 0")]:
        case.at(5).put(name, says)
    case.drop("b", 1)
    case.drop("b", 0)
    case.bury("b", 0)
    case.drop("unknown", 0)
    case.put("d", "allowed 0")
    case.put("e", "denied")
    yield case

    case = Leases("denied-put", "A denied put records no ID, so its drop frees nothing.", limit=1)
    case.put("a", "allowed 0")
    case.put("b", "denied")
    case.drop("b", 0)
    case.put("b", "denied")
    yield case

    case = Leases("reuse", "After its drop, an ID is checked like a new one.", limit=1)
    case.put("a", "allowed 0")
    case.drop("a", 1)
    case.put("b", "allowed 0")
    case.put("a", "denied")
    case.at(1).drop("b", 1)
    case.put("a", "allowed 0")
    case.drop("a", 1)
    yield case

    case = Leases("similar-ids", "An ID is not found in the bytes of another ID and its time.", limit=2)
    case.put("@", "allowed 1")
    case.drop("", 0)
    case.put("", "allowed 0")
    case.put("@" + "\0" * 10 + "\xff", "denied")
    case.drop("", 1)
    case.drop("@", 1)
    yield case


def renewals() -> Iterator[Leases]:
    case = Leases("renewal", "A put moves the grant of a held ID, so that it lasts another window.", limit=1)
    case.put("a", "allowed 0")
    case.at(999).put("a", "allowed 0")
    case.at(1_998).put("b", "denied")
    case.at(1_999).put("b", "allowed 0")
    yield case

    case = Leases("expiry", "An expired ID is not held: its put is a check, and its drop frees nothing.", limit=1)
    case.put("a", "allowed 0")
    case.at(1_000).put("b", "allowed 0")
    case.put("a", "denied")
    case.drop("a", 0)
    case.at(2_000).drop("b", 0)
    yield case

    case = Leases("above-the-limit", "A held ID is renewed under a limit that the key exceeds.", limit=3)
    for now_ms, name in enumerate("abc"):
        case.at(now_ms).put(name)
    case.at(10).put("a", "allowed 0", limit=1)
    case.put("b", "allowed 0", limit=2)
    case.put("c", f"allowed {WIDE_LIMIT - 3}", limit=WIDE_LIMIT)
    case.put("d", "denied", limit=1)
    yield case

    case = Leases("far-above-the-limit", "Unlike a charge, a renewal never merges the grants of other IDs.", limit=70)
    for number in range(70):
        case.at(number).put(str(number))
    case.at(70).put("40", "allowed 0", limit=1)
    for number in range(3):
        case.drop(str(number), 1)
    yield case

    case = Leases("earlier-time", "A put at an earlier time is recorded at the key's time, like its grant.", limit=2)
    case.at(500).put("a", "allowed 1")
    case.at(400).put("b", "allowed 0")
    case.at(450).put("a", "allowed 0")
    case.at(1_499).drop("b", 1)
    case.drop("a", 1)
    yield case


def tombstones() -> Iterator[Leases]:
    case = Leases("late-renewal", "A put that arrives after a bury does not revive the lease.", limit=1)
    case.put("a", "allowed 0")
    case.at(10).bury("a", 1)
    case.put("a", "denied", limit=WIDE_LIMIT)
    case.put("b", "allowed 0")
    case.bury("a", 0)
    case.put("c", "denied")
    yield case

    case = Leases("bury-first", "A tombstone on a new key takes no place, and lasts for one window.", limit=1)
    case.at(10).bury("a", 0)
    case.check("allowed 0")
    case.release(10, 1)
    case.at(1_009).put("a", "denied")
    case.at(1_010).put("a", "allowed 0")
    case.drop("a", 1)
    yield case

    case = Leases("tombstone-stays", "A drop leaves a tombstone, and a further bury starts it again.", limit=1)
    case.bury("a", 0)
    case.drop("a", 0)
    case.put("a", "denied")
    case.at(500).bury("a", 0)
    case.at(1_499).put("a", "denied")
    case.at(1_500).put("a", "allowed 0")
    yield case

    case = Leases("tombstone-ahead", "A tombstone from a clock that was over a minute ahead is ignored.", limit=1)
    case.at(70_000).bury("a", 0)
    case.at(10_000).put("a", "denied")
    case.at(9_999).put("a", "allowed 0")
    yield case


def anonymous_grants() -> Leases:
    case = Leases("anonymous-grants", "Leases with and without IDs share the limit, also in one millisecond.", limit=3)
    case.check("allowed 2")
    case.put("a", "allowed 1")
    case.check("allowed 0")
    case.put("b", "denied")
    case.at(1).put("a", "allowed 0")
    case.release(0, 1)
    case.release(0, 1)
    case.release(0, 0)
    case.drop("a", 1)
    return case


def blocks_and_resets() -> Iterator[Leases]:
    case = Leases("block", "A block denies every put. A held ID keeps its grant, and can be dropped.", limit=3)
    case.put("a", "allowed 2")
    case.put("b", "allowed 1")
    case.bury("buried", 0)
    case.at(100).block(200)
    for name in ("a", "new", "buried"):
        case.put(name, "blocked")
    case.put("a", "blocked", limit=1)
    case.drop("b", 1)
    case.at(300).put("c", "allowed 1")
    case.at(299).put("c", "allowed 1")
    case.at(1_000).drop("a", 0)
    yield case

    case = Leases("long-block", "Grants that expire during a block are gone, but a tombstone keeps its time.", limit=1)
    case.put("a", "allowed 0")
    case.block(2_000)
    case.drop("a", 0)
    case.at(1_500).bury("b", 0)
    case.at(2_499).put("b", "denied")
    case.at(2_500).put("b", "allowed 0")
    yield case

    for op in ("reset", "clear"):
        case = Leases(op, f"A {op} removes IDs and tombstones, also from a key that has no log.", limit=2)
        case.put("a", "allowed 1")
        case.reset(op)
        case.check("allowed 1")
        case.drop("a", 0)
        case.reset(op)
        case.bury("b", 0)
        case.reset(op)
        case.put("b", "allowed 1")
        yield case
