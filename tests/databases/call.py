"""Like call.mjs, for the copy of sqlalchemy_store.py in its directory."""

import json
import sys

import ratelimit
import sqlalchemy_store as example
from sqlalchemy import Delete, event


def check(policy: str, name: str, calls: int) -> list[int]:
    limiter = ratelimit.shared(policy, name=name, store=example.store, deadline_ms=120_000)
    decisions = [limiter.check("hot") for _ in range(calls)]
    return [sum(each.allowed for each in decisions), sum(each.degraded for each in decisions)]


def renew_during_cleanup(key: str, expires_at_ms: int) -> None:
    def renew(_db: object, statement: object, *_: object) -> None:
        if isinstance(statement, Delete):
            example.swap(key, "00", "01", expires_at_ms)

    event.listen(example.engine, "before_execute", renew)
    example.delete_expired()
    event.remove(example.engine, "before_execute", renew)


functions = {
    **vars(example),
    "check": check,
    "deleteExpired": example.delete_expired,
    "renewDuringCleanup": renew_during_cleanup,
}
print("ready", flush=True)
for line in sys.stdin:
    name, *values = json.loads(line)
    print(json.dumps(functions[name](*values)), flush=True)
