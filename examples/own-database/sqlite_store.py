"""Limits in SQLite, shared by all processes that open the file.

Set RATELIMIT_SQLITE to a file of its own. SQLite has one writer at a time, so your transactions would block checks.
"""

import json
import os
import sqlite3
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import ratelimit

PATH = os.environ["RATELIMIT_SQLITE"]
TABLE = "CREATE TABLE IF NOT EXISTS ratelimit (k TEXT PRIMARY KEY, v TEXT NOT NULL, expires_at_ms INTEGER NOT NULL)"
idle: list[sqlite3.Connection] = []


@contextmanager
def connect() -> Iterator[sqlite3.Connection]:
    try:
        db = idle.pop()
    except IndexError:
        db = sqlite3.connect(PATH, timeout=2, isolation_level=None, check_same_thread=False)  # None is autocommit.
        db.execute("PRAGMA synchronous = NORMAL")
    try:
        yield db
    finally:
        idle.append(db)


def close_idle() -> None:
    with suppress(IndexError):
        while True:
            idle.pop().close()


# If a connection is open during a fork, the child takes no file locks, and its writes can be lost.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=close_idle)


def load(key: str) -> str | None:
    with connect() as db:
        row = db.execute("SELECT v FROM ratelimit WHERE k = ?", [key]).fetchone()
    return row[0] if row else None


def swap(key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
    with connect() as db:
        if old is None:
            insert = "INSERT OR IGNORE INTO ratelimit VALUES (?, ?, ?)"
            return db.execute(insert, [key, new, expires_at_ms]).rowcount == 1
        update = "UPDATE ratelimit SET v = ?, expires_at_ms = ? WHERE k = ? AND v = ?"
        return db.execute(update, [new, expires_at_ms, key, old]).rowcount == 1


store = ratelimit.swap_store(load, swap)


def create_table() -> None:
    """Run this once, before the workers start."""
    with connect() as db:
        db.execute("PRAGMA journal_mode = WAL")
        db.execute(TABLE)


def delete_expired() -> None:
    """Run this every few minutes. It deletes in batches, so that it holds the write lock only briefly."""
    select = "SELECT k FROM ratelimit WHERE k > ? AND expires_at_ms < ? ORDER BY k LIMIT 500"
    delete = "DELETE FROM ratelimit WHERE k IN (SELECT value FROM json_each(?)) AND expires_at_ms < ?"
    now_ms = int(time.time() * 1000)
    last_key = ""
    with connect() as db:
        while keys := [key for (key,) in db.execute(select, [last_key, now_ms])]:
            db.execute(delete, [json.dumps(keys), now_ms])  # A check may have renewed a key since.
            last_key = keys[-1]
