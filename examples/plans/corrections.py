"""A ledger to bill from, credits, and reconciliation for the monthly quota of docs/guides/plans.md.

A correction changes the customer's limit for one month, and never writes to the store. `charge` would also use up the
quota's limit per minute, and `reset` would lift a block.

Months are calendar months in UTC, as in "1000/month". For a quota with a billing day, adapt `this_month` and `PLAN`.
"""

import re
import sqlite3
from collections.abc import Generator
from contextlib import closing, contextmanager
from datetime import datetime, timezone
from pathlib import Path

from ratelimit import SharedLimiter

# Stands in for your database, which all workers and jobs must share.
DATABASE = Path(__file__).with_name("billing.db")
SCHEMA = """
CREATE TABLE IF NOT EXISTS ledger (customer TEXT, month TEXT, permits INTEGER, PRIMARY KEY (customer, month));
CREATE TABLE IF NOT EXISTS corrections (
    customer TEXT, month TEXT, reason TEXT, permits INTEGER, PRIMARY KEY (customer, month, reason)
);
"""
RECORD = """
INSERT INTO ledger VALUES (?, ?, ?) ON CONFLICT (customer, month) DO UPDATE SET permits = permits + excluded.permits
"""
RECORDED = "SELECT total(permits) FROM ledger WHERE customer = ? AND month = ?"
CORRECT = "INSERT OR REPLACE INTO corrections VALUES (?, ?, ?, ?)"
CORRECTED = "SELECT total(permits) FROM corrections WHERE customer = ? AND month = ?"

PLAN = re.compile(r"(?P<other_policies>.*; *)?(?P<monthly>\d+)/month")
MAX_LIMIT = 2**32 - 1


@contextmanager
def database() -> Generator[sqlite3.Connection]:
    # Under load, a wait for SQLite's lock can exceed the default of 5 seconds.
    with closing(sqlite3.connect(DATABASE, timeout=60, isolation_level=None)) as connection:
        connection.executescript(SCHEMA)
        yield connection


def this_month() -> str:
    return datetime.now(timezone.utc).strftime("%Y-%m")


def record(customer: str, permits: int) -> None:
    """Adds billable work to the ledger."""
    with database() as db:
        db.execute(RECORD, (customer, this_month(), permits))


def recorded(customer: str, month: str) -> int:
    """Returns the permits to invoice for a month such as "2027-01". Corrections do not change them."""
    with database() as db:
        return int(db.execute(RECORDED, (customer, month)).fetchone()[0])


def apply(customer: str, limits: str) -> str:
    """Returns a plan's policy string with this month's corrections added to its monthly limit."""
    plan = PLAN.fullmatch(limits)
    if plan is None:
        raise ValueError(f"a plan must end in a policy such as 1000/month, got {limits!r}")
    with database() as db:
        correction = int(db.execute(CORRECTED, (customer, this_month())).fetchone()[0])
    monthly = min(max(int(plan["monthly"]) + correction, 0), MAX_LIMIT)
    return f"{plan['other_policies'] or ''}{monthly}/month"


def credit(customer: str, permits: int, reason: str) -> None:
    """Grants extra permits for this month. A second credit with the same reason replaces the first."""
    with database() as db:
        db.execute(CORRECT, (customer, this_month(), f"credit: {reason}", permits))


def reconcile(quota: SharedLimiter, customer: str) -> None:
    """Leaves the customer their plan and credits, less what the ledger has recorded. This also undoes a `reset`.

    Work in flight is in the counter but not yet in the ledger, so the customer has that much extra until the next run.
    A charge that reaches the store late counts twice until then.
    """
    month = this_month()
    # The ledger is read first, so that a call between the two reads errs in the customer's favor.
    billed = recorded(customer, month)
    counted = quota.usage(customer)[-1].used  # Raises ConnectionError if the store is down.
    with database() as db:
        db.execute(CORRECT, (customer, month, "reconciliation", counted - billed))
