import hashlib

import saved
from case import World, bucket, fixed, sliding
from model import Limiter

NAME = "limiters"
PROBES = "The bytes that save returns, and what a limiter answers after restore."

DAY = 86_400_000


def bytes_of(policies, *calls):
    """Returns a limiter as bytes after calls of (key, time, cost)."""
    limiter = Limiter(policies)
    for key, now_ms, cost in calls:
        if limiter.check({"text": key}, now_ms, cost)["kind"] != "allowed":
            raise AssertionError("a case saves allowed calls")
    return limiter.save()


def cases():
    yield from bytes_of_limiters()
    yield from restored_states()
    yield from changed_policies()
    yield from times_ahead()
    yield from forgetting()
    yield from damaged_bytes()


def bytes_of_limiters():
    why = "A limiter without keys is its version, its policies and no key."
    w = World("bytes-without-keys", why, [fixed(5, 1000), bucket(10, 3), sliding(128, 127)])
    w.save("03 03  01 05 e807  02 0a 03 e807  03 8001 7f  00")
    yield w

    why = "A fixed window is saved as the time of the last allowed call and the permits of its window."
    w = World("bytes-of-a-fixed-window", why, fixed(5, 1000))
    w.check(200, "A 4")
    w.check(300, "A 2", cost=2)
    w.check(400, "D 600", cost=3)
    w.save("03 01 01 05 e807  01  00 01 61  ac02 00  03")
    yield w

    why = "A bucket is saved as the time of the last allowed call and its deficit in units."
    w = World("bytes-of-a-bucket", why, bucket(10, 3))
    w.check(128, "A 6", cost=4)
    w.save("03 01 02 0a 03 e807  01  00 01 61  8001 00  a01f")
    yield w

    why = "A sliding window is saved as its grants, oldest first, each with the time since the one before."
    w = World("bytes-of-a-sliding-window", why, sliding(5, 1000))
    w.check(300, "A 3", cost=2)
    w.check(450, "A 2")
    w.check(451, "A 1")
    w.save("03 01 03 05 e807  01  00 01 61  c303 00  03  ac02 02  9601 01  01 01")
    yield w

    w = World("bytes-of-a-stack", "A stack has one time and the state of each policy.", [fixed(5, 1000), bucket(5, 1)])
    w.check(3, "A 4 policy 1")
    w.save("03 02  01 05 e807  02 05 01 e807  01  00 01 61  03 00  01  e807")
    yield w

    why = "A key of 64 bytes is saved as it is, a longer one as its SHA-256. A joined list of parts is marked."
    for name, key, written in (
        ("plain", {"hex": "00" * 64}, "00 40" + "00" * 64),
        ("long", {"hex": "00" * 65}, "02 20" + hashlib.sha256(bytes(65)).hexdigest()),
        ("parts", {"parts": ["6162", ""]}, "01 06" + b"2:ab0:".hex()),
        ("long-parts", {"parts": ["00" * 62]}, "03 20" + hashlib.sha256(b"62:" + bytes(62)).hexdigest()),
        ("empty", {"text": ""}, "00 00"),
    ):
        w = World(f"bytes-of-a-key-{name}", why, fixed(5, 1000))
        w.check(0, "A 4", key=key)
        w.save(f"03 01 01 05 e807  01  {written}  00 00  01")
        yield w


def restored_states():
    why = "A restored limiter answers as the saved one would."
    for policy, wait in ((fixed(3, 60_000), 50_000), (bucket(3, 1, 20_000), 53_000), (sliding(3, 60_000), 53_000)):
        w = World(f"continues-with-a-{policy['algorithm']}".replace("_", "-"), why, policy)
        w.restore(bytes_of([policy], ("a", 1_000, 1), ("a", 2_000, 1), ("b", 3_000, 3)), 10_000, "2 0")
        w.len(2)
        w.check(10_000, "A 0")
        w.check(10_000, f"D {wait}", key="b", cost=3)
        w.check(10_000, "A 2", key="c")
        w.exact_retry(10_000)
        yield w

    why = "Rows that have ended at the time of restore are left out."
    w = World("ended-rows-are-left-out", why, bucket(10, 1), 2)
    data = bytes_of([bucket(10, 1)], ("a", 0, 1), ("b", 0, 2), ("c", 0, 3))
    w.restore(data, 999, "E too_many_keys")
    w.restore(data, 1_000, "2 0")
    w.reset(False)
    w.reset(True, key="b")
    w.restore(data, 2_999, "1 0")
    w.restore(data, 3_000, "0 0")
    w.len(0)
    yield w

    why = "A refund of a decision from before the restore works as before."
    w = World("refund-after-restore", why, sliding(5, 1000))
    step = w.check(100, "A 2", cost=3)
    w.restore(bytes_of([sliding(5, 1000)], ("a", 100, 3), ("a", 200, 1)), 300, "1 0")
    w.refund(step, 300, 3)
    w.remaining(300, 4)
    yield w

    why = "Each kind of key finds its own row again, and no other kind does."
    w = World("keys-are-found-again", why, fixed(1, DAY))
    long = b"x" * 65
    digest = hashlib.sha256(long).hexdigest()
    keys = [{"text": "1:a"}, {"parts": ["61"]}, {"hex": long.hex()}, {"hex": digest}, {"parts": [long.hex()]}]
    limiter = Limiter([fixed(1, DAY)])
    for key in keys[::2]:
        limiter.check(key, 0)
    w.restore(limiter.save(), 0, "3 0")
    for index, key in enumerate(keys):
        w.check(0, f"D {DAY}" if index % 2 == 0 else "A 0", key=key)
    yield w

    why = "The largest numbers are restored unchanged."
    latest = 2**52 - 1
    stack = [fixed(2**32 - 1, 366 * DAY), bucket(2**21, 1, 2**31), sliding(100_000, 366 * DAY)]
    w = World("largest-numbers", why, stack)
    w.restore(bytes_of(stack, ("a", latest - 1, 1), ("a", latest, 99_999)), latest, "1 0")
    w.check(latest, "D 31622399999 policy 2 remaining 0")
    w.peek(0, "D 4503631249770494 policy 2")
    yield w


def changed_policies():
    day, second = fixed(5, DAY), sliding(3, 1000)
    why = "A policy that was not saved starts afresh. The others continue."
    w = World("one-policy-has-changed", why, [fixed(6, DAY), second])
    w.restore(bytes_of([day, second], ("a", 500, 3)), 600, "1 1")
    w.check(600, "D 900 policy 1")
    w.check(1_500, "A 2 policy 1")
    w.check(1_500, "A 0 policy 1", cost=2)
    w.check(2_500, "A 0 policy 0", cost=3)
    yield w

    why = "If all policies have changed, no row is left."
    w = World("all-policies-have-changed", why, [fixed(5, DAY - 1), bucket(5, 5, DAY)])
    w.restore(bytes_of([day], ("a", 500, 3), ("b", 500, 5)), 600, "0 2")
    w.len(0)
    w.check(600, "A 4 policy 0")
    yield w

    why = "The order of the policies may change, and policies may be left out or added."
    w = World("policies-in-another-order", why, [second, bucket(9, 1), day])
    w.restore(bytes_of([bucket(2, 1), day, second], ("a", 500, 2)), 600, "1 1")
    w.peek(600, "A 0 policy 0 reset 900")
    w.check(1_500, "A 0 policy 2", cost=3)
    yield w

    why = "Of equal policies each takes a saved state of its own, in order. One that finds none starts afresh."
    w = World("equal-policies", why, [day, day, day])
    w.restore(bytes_of([day, day], ("a", 500, 2)), 600, "1 1")
    w.check(600, "A 2 policy 0")
    yield w


def times_ahead():
    why = "A time after that of restore becomes that time, so no key waits for a clock that was ahead."
    w = World("fixed-window-ahead", why, fixed(3, 1000))
    w.restore(bytes_of([fixed(3, 1000)], ("a", 90_500, 2)), 200, "1 0")
    w.check(200, "A 0 at 200 reset 800")
    w.check(300, "D 700 at 300")
    yield w

    w = World("bucket-ahead", why, bucket(3, 1))
    w.restore(bytes_of([bucket(3, 1)], ("a", 90_500, 2)), 200, "1 0")
    w.check(700, "A 0 at 700 reset 500")
    yield w

    why = "Grants of a sliding window that then have the same time become one."
    w = World("sliding-window-ahead", why, sliding(6, 1000))
    grants = bytes_of([sliding(6, 1000)], ("a", 100, 1), ("a", 200, 1), ("a", 300, 1), ("a", 900, 2))
    w.restore(grants, 200, "1 0")
    w.save("03 01 03 06 e807  01  00 01 61  c801 00  02  64 01  64 04")
    w.check(200, "A 0 at 200 reset 900")
    w.check(200, "D 1000", cost=2)
    yield w

    why = "A row whose time is ahead ends as if its last call had been at the time of restore."
    w = World("row-ahead-that-ends", why, [fixed(3, 1000), bucket(3, 1)])
    w.restore(bytes_of([fixed(3, 1000), bucket(3, 1)], ("a", 90_500, 1)), 200, "1 0")
    w.sweep(1_199, 0)
    w.sweep(1_200, 1)
    yield w


def forgetting():
    why = "restore forgets all rows first, as clear does: also the sweep time and the next sweep. stats stay."
    w = World("restore-forgets-first", why, fixed(2, 1000))
    w.check(0, "A 1", key="old")
    w.check(9_000, "A 1", key="old")
    w.restore(bytes_of([fixed(2, 1000)], ("a", 100, 1)), 100, "1 0")
    w.len(1)
    w.check(5_500, "A 1 at 5500")
    w.check(100, "A 1 at 100", key="old")
    w.stats("4 0 0 0")
    yield w

    why = "restore forgets when a full table was last swept, so the next new key starts such a sweep."
    w = World("restore-of-a-full-table", why, bucket(10, 1), 1)
    w.check(50_000, "A 0", cost=10)
    w.check(50_000, "S 10000", key="b")
    w.restore(bytes_of([bucket(10, 1)], ("a", 100, 1)), 200, "1 0")
    w.check(200, "S 1000", key="b")
    w.restore(bytes_of([bucket(10, 1)], ("a", 100, 1)), 200, "1 0")
    w.check(1_100, "A 9", key="b")
    yield w

    why = "More keys than the limiter can store are an error, and an error changes nothing."
    w = World("too-many-keys", why, fixed(2, 1000), 2)
    w.check(0, "A 1")
    w.restore(bytes_of([fixed(2, 1000)], ("b", 0, 1), ("c", 0, 1), ("d", 0, 1)), 0, "E too_many_keys")
    w.check(0, "A 0")
    w.len(1)
    w.restore(bytes_of([fixed(2, 1000)], ("b", 0, 1), ("c", 0, 1)), 0, "2 0")
    w.check(0, "S 1000")
    yield w


def damaged_bytes():
    def whole(written):
        """Adds the right checksum to bytes that no limiter saves."""
        data = bytes.fromhex(written)
        return data + saved.checksum(data)

    good = bytes_of([fixed(5, 1000)], ("a", 300, 3))
    why = "Bytes that were cut or changed are refused, and nothing changes."
    w = World("damaged", why, fixed(5, 1000))
    w.check(300, "A 4")
    for length in (0, 1, 8, len(good) - 8, len(good) - 1):
        w.restore(good[:length], 300, "E damaged")
    for index in range(len(good)):
        w.restore(good[:index] + bytes([good[index] ^ 4]) + good[index + 1 :], 300, "E damaged")
    w.restore(good + b"\0", 300, "E damaged")
    w.check(300, "A 3")
    w.restore(good, 300, "1 0")
    w.check(300, "A 1")
    yield w

    why = "A later version is named as such if its checksum is right. Version 0 does not exist."
    w = World("other-versions", why, fixed(5, 1000))
    w.restore(whole("04"), 300, "E newer_version")
    w.restore(whole("ff 00 00"), 300, "E newer_version")
    w.restore(b"\2" + good[1:], 300, "E damaged")
    w.restore(whole("00 00 00"), 300, "E damaged")
    yield w

    why = "Bytes with a right checksum that no limiter can have saved are damaged, too."
    one = "01 01 01 05 e807 01"  # one fixed window, one key
    for name, written in (
        ("no-policy", "01 00 00"),
        ("five-policies", "01 05" + "01 05 e807" * 5 + "00"),
        ("unknown-algorithm", "01 01 04 05 e807 00"),
        ("policy-out-of-range", "01 01 01 05 00 00"),
        ("bucket-that-would-be-replaced", "01 01 02 05 8080808010 e807 00"),
        ("more-keys-than-bytes", "01 01 01 05 e807 ffffffffffffffff7f"),
        ("number-of-more-than-64-bits", "01 01 01 05 e807 ffffffffffffffffff7f"),
        ("number-without-end", "01 01 01 05 e807 ff"),
        ("bytes-left-over", f"{one} 00 01 61 ac02 03 00"),
        ("unknown-kind-of-key", f"{one} 04 01 61 ac02 03"),
        ("long-key-that-is-whole", f"{one} 00 41 {'61' * 65} ac02 03"),
        ("digest-of-another-length", f"{one} 02 1f {'61' * 31} ac02 03"),
        ("count-above-the-limit", f"{one} 00 01 61 ac02 06"),
        ("time-out-of-range", f"{one} 00 01 61 8080808080808008 03"),
        ("level-above-the-capacity", "01 01 02 05 01 e807 01 00 01 61 00 8927"),
        ("grants-above-the-limit", "01 01 03 05 e807 01 00 01 61 02 02 01 03 01 03"),
        ("grants-at-one-time", "01 01 03 05 e807 01 00 01 61 02 02 01 01 00 01"),
        ("grant-of-nothing", "01 01 03 05 e807 01 00 01 61 02 01 01 00"),
        ("grant-after-the-last-call", "01 01 03 05 e807 01 00 01 61 02 01 03 01"),
    ):
        w = World(f"impossible-{name}", why, fixed(5, 1000))
        w.restore(whole(written), 300, "E damaged")
        yield w

    why = "The time of restore is checked first."
    w = World("time-of-restore", why, fixed(5, 1000))
    w.restore(good, 2**52, "E now_ms")
    w.restore(b"", 2**52, "E now_ms")
    w.restore(good, 2**52 - 1, "0 0")
    yield w
