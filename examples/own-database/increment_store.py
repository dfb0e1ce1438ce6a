"""A fixed window in SQLite, through an increment function. Prefer `load` and `swap` if your database can do them.

Set RATELIMIT_SQLITE to a file of its own, and call `create_table()` once. Create the limiter once too, not per request.
In JavaScript, the function has the same arguments. In both languages it may be async.

- The stored key does not include the policy, so change the limit's name whenever you change the window's length, start
  day or offset.
- An increment cannot be rolled back, so this limiter must come last in `check_all`, and be the only one in
  `consume_all`.
- A denied call increments the counter too, unless the deny cache answers it. If you then raise the key's limit with a
  view, those calls count against the higher limit.
"""

import os
import sqlite3
from contextlib import closing

import ratelimit

# The key's column must hold the longest key, which has 66 characters more than the limit's name. In the name, each ":",
# "%", space or non-ASCII byte takes three characters. If the function rejects many keys as too long, the circuit
# breaker opens for all keys, and "allow" then lets every call pass.
#
# The column also needs a binary collation. That is SQLite's default, but with MySQL's, Bob and bob share a counter.
TABLE = "CREATE TABLE IF NOT EXISTS counters (k TEXT PRIMARY KEY, w INTEGER, n INTEGER, expires_at_ms INTEGER)"

# Suppose that a call arrives late, or from a machine whose clock is behind. Its window is then lower than the row's.
# It counts in the row's newer window, because going back to the older one would reset the counter.
INCREMENT = """INSERT INTO counters VALUES (?, ?, 1, ?) ON CONFLICT (k) DO UPDATE SET
    n = CASE WHEN excluded.w > w THEN 1 ELSE n + 1 END,
    w = max(w, excluded.w),
    expires_at_ms = max(expires_at_ms, excluded.expires_at_ms)
RETURNING n"""


def connect() -> closing[sqlite3.Connection]:
    # A sync check calls the function in the request's thread. On the request's connection, a rollback would erase the
    # count, so this is another one, with autocommit. It has a timeout, because deadline_ms does not interrupt it.
    return closing(sqlite3.connect(os.environ["RATELIMIT_SQLITE"], timeout=2, isolation_level=None))


def create_table() -> None:
    with connect() as db:
        db.execute(TABLE)


def increment(key: str, window: int, expires_at_ms: int) -> int:
    """Atomically adds 1 to a key's count in a window, and returns the new count. Each window starts at zero.

    Args:
        key: The limit's name, a colon and the key that was checked, as in `visits:ada`. It is printable ASCII without
            spaces, because a key that is long or has other characters is replaced by its hash.
        window: The window's number, which grows by one with each window. For a calendar window, it is the window's
            start in whole hours since 1970.
        expires_at_ms: The Unix time in milliseconds from which you can delete the row.
    """
    with connect() as db:
        [(count,)] = db.execute(INCREMENT, [key, window, expires_at_ms]).fetchall()
    return int(count)


# Without "local", a call is allowed if the function raises or times out.
visits = ratelimit.shared("100/minute", name="visits", store=increment, on_store_error="local")
