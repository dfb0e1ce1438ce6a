"""Redis, PostgreSQL, the file store and the cluster decide as tests/reference/wrong_clock.py does, while clocks jump.

SEEDS sets the number of runs for each policy string.
"""

import os
import random
import sys

from processes import HERE, Processes, seconds

sys.path.insert(0, str(HERE.parent / "reference"))
import model
import policy_text
import wrong_clock

HOUR, YEAR = 3_600, 365 * 86_400
START = seconds("2027-01-31 23:50:00")
LIMITS = [
    "5/minute; 40/month",
    "bucket 9 + 1/minute; sliding 30/day by hour",
    # Its log fills several chunks in Redis, and a tree in a file.
    "sliding 150/hour; bucket 400 + 1/second",
]
ERRORS_S = [0, 0, 0, 0, 5, -5, 60, -60, 61, -61, 3 * HOUR, -3 * HOUR, YEAR, -YEAR, 2 * YEAR]


class Key:
    """The rows that the model can have for one key. A store may forget an expired key, but does not have to."""

    def __init__(self, limit):
        self.policies, self.rows, self.clamps = policy_text.parse(limit), [None], 0
        self.limiter, self.history = model.Limiter(self.policies), []

    def pass_time(self, now_ms):
        if None not in self.rows and any(self.limiter.ends_at(row) <= now_ms for row in self.rows):
            self.rows.append(None)

    def keep_those_that_give(self, actual, all_clocks, method, argument):
        rows, expected, is_clamped = {}, [], False
        for clocks in all_clocks:
            self.pass_time(clocks.store_ms)
            for before in self.rows:
                result, row = wrong_clock.call(self.policies, before, clocks, method, argument)
                expected.append(result if method == "refund" else {"blocked": False, **result})
                if expected[-1] == actual:
                    rows[row and (row.clock, *row.states, row.blocked)] = row
                    is_clamped |= wrong_clock.clamped(self.limiter, before, clocks) is not before
        self.history.append(f"{method}({argument}) at {all_clocks[0]}: {actual}")
        assert rows, "\n".join([*self.history[-20:], f"is not one of {expected}"])
        self.rows, self.clamps = list(rows.values()), self.clamps + is_clamped


class Steps:
    """A test of one store. It has `callers`, the store's `store_clock`, and `open`."""

    can_differ = True
    """Whether a caller's clock can differ from the store's."""

    def test_random_clock_steps(self):
        self.begin()
        clamps = 0
        for seed in range(int(os.environ.get("SEEDS", "1"))):
            for limit in LIMITS:
                with self.subTest(limit=limit, seed=seed):
                    self.options = f"{limit!r}, name='api-{seed}-{LIMITS.index(limit)}'"
                    clamps += self.compare(limit, random.Random(f"{seed} {limit}"))
        self.assertGreater(clamps, 5)

    def compare(self, limit, dice):
        keys, true_s, error_s = {name: Key(limit) for name in "abc"}, START, 0
        self.times_ms = set()
        self.open()
        for _ in range(40):
            true_s += dice.choice([0, 1, 7, 45, 200, HOUR])
            error_s = dice.choice([error_s, *ERRORS_S])
            caller_s = true_s + (error_s if not self.can_differ or dice.random() < 0.2 else 0)
            is_long = limit == LIMITS[-1] and dice.random() < 0.1
            for tick in range(90 if is_long else 1):
                self.set_clocks(true_s + error_s + tick, caller_s + tick)
                self.times_ms.add(self.store_clock.now_s * 1_000)
                for key in keys.values():
                    key.pass_time(self.store_clock.now_s * 1_000)
                for _ in range(1 if is_long else dice.randrange(1, 9)):
                    name = "a" if is_long else dice.choice("aabc")
                    self.random_call(dice, name, keys[name], is_long)
            true_s += tick
        return sum(key.clamps for key in keys.values())

    def random_call(self, dice, name, key, only_charges):
        caller = self.choose_caller(dice, name)
        method = (
            "charge"
            if only_charges
            else dice.choices(["check", "charge", "peek", "usage", "block"], [18, 2, 6, 4, 1])[0]
        )
        if method == "usage":
            # Each policy is read at a time of its own.
            number = dice.randrange(len(key.policies))
            expression = f"api.usage({name!r})[{number}]"
        elif method == "block":
            number = dice.choice([1_000, 90_000, 7_200_000])
            expression = f"api.block({name!r}, ms={number})"
        else:
            number = dice.choice([1, 1, 1, 4])
            expression = f"(last := api.{method}({name!r}, {number}))"
        actual, clocks = self.call(caller, expression)
        key.keep_those_that_give(actual, clocks, method, number)
        if method == "check" and dice.random() < 0.1:
            key.keep_those_that_give(*self.call(caller, f"api.refund({name!r}, last)"), "refund", actual)

    def choose_caller(self, dice, name):
        return dice.choice(self.callers)

    def open(self):
        for caller in self.callers:
            # Each call has to reach the store.
            caller(f"(api := shared({self.options}, store=store, refusal_memory_ms=0))")

    def set_clocks(self, store_s, caller_s):
        for caller in self.callers:
            caller.clock.set(store_s if caller.clock is self.store_clock else caller_s)
        self.store_clock.set(store_s)

    def call(self, caller, expression):
        """Returns the result, and the clocks that it can have been decided with."""
        return caller(expression), [wrong_clock.Clocks(self.store_clock.now_s * 1_000, caller.clock.now_s * 1_000)]


class InRedis(Steps, Processes):
    def begin(self):
        self.store_clock = self.clock(START)
        _, url = self.redis(self.store_clock)
        self.callers = [self.worker(self.clock(START)) for _ in range(2)]
        self.callers[0](f"(store := {url!r})")
        self.callers[1](f"(store := ratelimit.redis_through(__import__('redis').from_url({url!r}).execute_command))")


class InPostgres(Steps, Processes):
    def begin(self):
        self.store_clock = self.clock(START)
        url = self.postgres(self.store_clock)
        self.callers = [self.worker(self.clock(START)) for _ in range(2)]
        for caller in self.callers:
            caller(f"(store := {url!r})")


class InCluster(Steps, Processes):
    def begin(self):
        self.callers = [self.worker(self.clock(START + age_s)) for age_s in range(3)]
        self.store_clock = self.callers[0].clock
        self.cluster(*self.callers)

    def choose_caller(self, dice, name):
        """The model has one clock for a key. A cluster also keeps what other processes counted at the right time."""
        return self.callers[1 if name == "a" else 2]

    def call(self, caller, expression):
        actual, [now] = super().call(caller, expression)
        sweeps_ms = [0, *(ms for ms in self.times_ms if ms > now.store_ms)]
        # The leader extrapolates a follower's last report, but here that clock stands still.
        # A follower reports again only when that estimate is a second off.
        callers_ms = [now.caller_ms - 1_000, now.caller_ms, now.caller_ms + 2_000]
        return actual, [wrong_clock.Clocks(now.store_ms, caller_ms, ms) for caller_ms in callers_ms for ms in sweeps_ms]


class InFile(Steps, Processes):
    """A file adopts the system time when it is opened, and its clock then runs."""

    can_differ = False

    def begin(self):
        self.store_clock = self.clock(START)
        self.callers = [self.worker(self.store_clock)]

    def open(self):
        self.callers[0](f"(api := None, api := ratelimit.Limiter({self.options}, path='limits'))")

    def set_clocks(self, store_s, caller_s):
        super().set_clocks(store_s, caller_s)
        self.open()

    def call(self, caller, expression):
        first_ms, actual, last_ms = caller(f"api.peek('time').at_ms, {expression}, api.peek('time').at_ms")
        return actual, [wrong_clock.Clocks(ms, ms) for ms in range(first_ms, last_ms + 1)]
