"""SQLite as the store: all processes that open the file share the limit.

    python in_sqlite.py limits.db

Run it again within the same minute, and it continues from the stored count.
"""

import sqlite3
import sys
import threading
import time

import ratelimit

TABLE = """
CREATE TABLE IF NOT EXISTS hits (
    key TEXT PRIMARY KEY, number INTEGER NOT NULL, count INTEGER NOT NULL, expires_at_ms INTEGER NOT NULL
) WITHOUT ROWID
"""
# One atomic upsert. A late hit for an older window is counted in the row's newer window.
INCREMENT = """
INSERT INTO hits VALUES (?, ?, 1, ?) ON CONFLICT (key) DO UPDATE SET
    count = CASE WHEN number >= excluded.number THEN count + 1 ELSE 1 END,
    number = max(number, excluded.number),
    expires_at_ms = max(expires_at_ms, excluded.expires_at_ms)
RETURNING count
"""


class Counts(threading.local):
    """The store. Each thread has its own connection."""

    def __init__(self, path: str) -> None:
        self.connection = sqlite3.connect(path, timeout=1, isolation_level=None)
        self.connection.execute("PRAGMA journal_mode = WAL")
        self.connection.execute("PRAGMA synchronous = OFF")
        self.connection.execute(TABLE)

    def increment(self, key: str, window: int, expires_at_ms: int) -> int:
        """Adds 1 to the count of the key in this window, and returns the new count."""
        [(count,)] = self.connection.execute(INCREMENT, (key, window, expires_at_ms)).fetchall()
        return int(count)

    def remove_old(self) -> None:
        """Deletes expired rows. Call it periodically, for example once a minute."""
        self.connection.execute("DELETE FROM hits WHERE expires_at_ms < ?", (time.time() * 1000,))


def main(path: str) -> None:
    """Makes several login attempts."""
    counts = Counts(path)
    # If the database fails, this process keeps limiting by itself.
    logins = ratelimit.shared("5/minute", name="login", store=counts.increment, on_store_error="local")
    for _ in range(7):
        decision = logins.check("ada")
        print(f"{decision.kind}, {decision.remaining} left")
    counts.remove_old()


if __name__ == "__main__":
    main(*sys.argv[1:])
