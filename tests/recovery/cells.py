"""The table: which stores meet which events. A load is a fraction of the store's capacity."""

from dataclasses import dataclass

BASE_LOAD = 0.7
EVENT_START_S = 6


@dataclass(frozen=True)
class Store:
    title: str
    worker: str
    server: str
    commands_per_s: int = 100
    commands_per_operation: int = 1
    has_one_key: bool = False


@dataclass(frozen=True)
class Limit:
    title: str
    operations_per_call: int
    job_ms: int | None
    settles: bool = False


@dataclass(frozen=True)
class Event:
    title: str
    length_s: int
    load: float
    recovery_limit_s: int = 10
    is_stall: bool = False
    is_sustained: bool = False


STORES = {
    "redis": Store("Redis", "python", "redis"),
    "redis_py": Store("Redis through redis-py", "python", "redis"),
    "ioredis": Store("Redis through ioredis", "node", "redis"),
    "postgres": Store("PostgreSQL", "python", "postgres", commands_per_s=160),
    # Only latency limits it: a batch has at most 64 keys, and takes two round trips.
    "postgres_far": Store("PostgreSQL, 100 ms away", "python", "postgres_far", commands_per_s=320),
    "increment": Store("async increment function", "python", "redis"),
    "threads": Store("sync increment function", "python", "redis"),
    "swap": Store("swap store", "python", "redis", commands_per_s=160, commands_per_operation=2),
    "cluster": Store("cluster", "python", "cluster"),
    # Each object has a queue of its own, so it is a hot key that overloads one. workerd needs much CPU time.
    "objects": Store("Durable Objects", "workerd", "gate", commands_per_s=25, has_one_key=True),
}
LIMITS = {
    "rate": Limit("rate", operations_per_call=1, job_ms=None),
    "settled": Limit("rate, settled", operations_per_call=2, job_ms=None, settles=True),
    "jobs": Limit("50 ms jobs", operations_per_call=2, job_ms=50),
    "long_jobs": Limit("1.5 s jobs", operations_per_call=2, job_ms=1500),
}
EVENTS = {
    "none": Event("none", length_s=5, load=BASE_LOAD),
    "spike": Event("200 % for 5 s", length_s=5, load=2),
    "stall": Event("3 s stall", length_s=3, load=BASE_LOAD, is_stall=True),
    "tenfold": Event("1,000 % for 3 s", length_s=3, load=10, recovery_limit_s=60),
    "sustained": Event("125 % for 30 s", length_s=30, load=1.25, is_sustained=True),
}

TABLE = [
    "redis-rate-deny-spike-1",
    "redis-rate-allow-sustained-4",
    "redis-rate-deny-tenfold-1",
    "redis-settled-local-tenfold-1",
    "redis-jobs-local-spike-4",
    "redis-jobs-deny-stall-1",
    "redis-long_jobs-local-sustained-1",
    "redis_py-rate-deny-sustained-1",
    "redis_py-rate-allow-stall-1",
    "redis_py-jobs-local-spike-4",
    "ioredis-rate-deny-spike-4",
    "ioredis-rate-allow-stall-1",
    "ioredis-jobs-local-sustained-1",
    "postgres-rate-allow-sustained-4",
    "postgres-settled-local-stall-4",
    "postgres-jobs-deny-stall-4",
    "postgres-jobs-local-tenfold-1",
    "postgres_far-rate-deny-spike-1",
    "postgres_far-jobs-local-spike-1",
    "increment-rate-allow-sustained-1",
    "increment-rate-allow-tenfold-1",
    "increment-rate-deny-spike-4",
    "threads-rate-local-sustained-4",
    "threads-rate-deny-stall-1",
    "swap-rate-deny-sustained-1",
    "swap-rate-local-tenfold-1",
    "swap-jobs-allow-spike-4",
    "cluster-rate-deny-spike-4",
    "cluster-rate-allow-sustained-1",
    "cluster-jobs-local-stall-1",
    "objects-rate-deny-spike-1",
    "objects-rate-allow-sustained-4",
    "objects-jobs-local-stall-1",
]


@dataclass(frozen=True)
class Cell:
    store_name: str
    store: Store
    limit: Limit
    on_store_error: str
    event: Event
    processes: int

    @staticmethod
    def named(name: str) -> "Cell":
        store, limit, on_store_error, event, processes = name.split("-")
        return Cell(store, STORES[store], LIMITS[limit], on_store_error, EVENTS[event], int(processes))

    @property
    def commands_per_call(self) -> int:
        return self.store.commands_per_operation * self.limit.operations_per_call

    @property
    def event_end_s(self) -> int:
        return EVENT_START_S + self.event.length_s

    def calls_in(self, second: int) -> int:
        load = self.event.load if EVENT_START_S <= second < self.event_end_s else BASE_LOAD
        calls_per_s = load * self.store.commands_per_s / self.commands_per_call
        return round(calls_per_s * (second + 1)) - round(calls_per_s * second)
