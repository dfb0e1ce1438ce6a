"""Limits in MySQL, MariaDB or SQLite, with SQLAlchemy 2.0.43 or later. Call `start()` once in each process.

pip install "sqlalchemy>=2.0.43" pymysql

Set RATELIMIT_DATABASE_URL to mysql+pymysql://user:password@host/database, or to sqlite:///ratelimit.db. Name a sync
driver even in an async application. SQLite needs a file of its own, or your transactions would block checks.
"""

import logging
import os
import threading
import time
from contextlib import suppress

from sqlalchemy import column, create_engine, event, select, table, text
from sqlalchemy.exc import IntegrityError, OperationalError

import ratelimit

URL = os.environ["RATELIMIT_DATABASE_URL"]
IS_SQLITE = URL.startswith("sqlite")
MAX_CONCURRENCY = 4
COLUMNS = "k VARCHAR(191) PRIMARY KEY, v MEDIUMTEXT NOT NULL, expires_at_ms BIGINT NOT NULL"
MYSQL_DEADLOCK = 1213
MYSQL_OPTIONS = {
    "connect_timeout": 2,
    "read_timeout": 2,
    "write_timeout": 2,
    "init_command": "SET innodb_lock_wait_timeout = 1",
}

logger = logging.getLogger(__name__)

# A pool of its own, so that a check never waits for a connection that a request holds.
engine = create_engine(
    URL,
    connect_args={"timeout": 2} if IS_SQLITE else MYSQL_OPTIONS,
    isolation_level="AUTOCOMMIT",
    skip_autocommit_rollback=True,  # Saves a round trip per statement.
    pool_size=MAX_CONCURRENCY + 1,  # One is for the cleanup.
    pool_pre_ping=True,  # Servers and proxies close idle connections.
    hide_parameters=True,  # Keeps keys out of your logs.
)
if IS_SQLITE:
    event.listen(engine, "connect", lambda db, _: db.execute("PRAGMA synchronous = NORMAL"))  # No fsync per check.
rows = table("ratelimit", column("k"), column("v"), column("expires_at_ms"))

# A forked worker must not inherit a connection.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=engine.dispose, after_in_child=lambda: engine.dispose(close=False))


def load(key: str) -> str | None:
    with engine.connect() as db:
        value: str | None = db.scalar(select(rows.c.v).where(rows.c.k == key))
    return value


def swap(key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
    write = rows.insert().values(k=key) if old is None else rows.update().where(rows.c.k == key, rows.c.v == old)
    try:
        with engine.connect() as db:
            return db.execute(write.values(v=new, expires_at_ms=expires_at_ms)).rowcount == 1
    except IntegrityError:  # Another process has created the key.
        return False
    except OperationalError as error:
        if error.orig and error.orig.args[0] == MYSQL_DEADLOCK:  # The server has rolled the write back.
            return False
        raise


store = ratelimit.swap_store(load, swap, max_concurrency=MAX_CONCURRENCY)


def create_table() -> None:
    with engine.connect() as db:
        if IS_SQLITE:
            with suppress(OperationalError):  # It fails while another process makes the same switch.
                db.execute(text("PRAGMA journal_mode = WAL"))
        db.execute(text(f"CREATE TABLE IF NOT EXISTS ratelimit ({COLUMNS})"))


def delete_expired() -> None:
    """Deletes in batches by primary key, so that it locks few rows."""
    is_expired = rows.c.expires_at_ms < int(time.time() * 1000)
    batch = select(rows.c.k).where(is_expired).order_by(rows.c.k).limit(500)
    last_key = ""
    with engine.connect() as db:
        while keys := db.scalars(batch.where(rows.c.k > last_key)).all():
            db.execute(rows.delete().where(rows.c.k.in_(keys), is_expired))  # A check may have renewed a key since.
            last_key = keys[-1]


def prepare() -> bool:
    """Creates the table, fills the pool, and tests `load` and `swap`. An error must not stop a server's worker."""
    try:
        create_table()
        # PyMySQL loads all CA certificates for each connection, which is too slow for the first burst of checks.
        for db in [engine.connect() for _ in range(MAX_CONCURRENCY)]:
            db.close()
        ratelimit.shared("1/second", name="ready", store=store).ready(timeout=10)
    except Exception as error:
        logger.error("the store for rate limits is not ready: %s", error)
        return False
    return True


def prepare_later() -> None:
    while True:
        time.sleep(5)
        if prepare():
            return


def clean_forever() -> None:
    while True:
        time.sleep(300)
        try:
            delete_expired()
        except Exception:
            logger.exception("expired rate limits were not deleted")


def start() -> bool:
    """Prepares the store, and deletes expired rows every five minutes. If it returns False, it keeps trying."""
    threading.Thread(target=clean_forever, daemon=True).start()
    is_ready = prepare()
    if not is_ready:
        threading.Thread(target=prepare_later, daemon=True).start()
    return is_ready
