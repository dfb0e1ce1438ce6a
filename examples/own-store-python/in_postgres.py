"""A PostgreSQL table as the store: all machines that use the database share the limit.

    pip install asyncpg
    python in_postgres.py postgresql://localhost/app

Run it again within the same minute, and every login is denied.
"""

import asyncio
import sys
import time

import asyncpg

import ratelimit

# Put this in a migration. An unlogged table is faster, but is emptied if the server crashes.
TABLE = """
CREATE UNLOGGED TABLE IF NOT EXISTS hits (
    key text COLLATE "C" PRIMARY KEY, number bigint NOT NULL, count bigint NOT NULL, expires_at_ms bigint NOT NULL
) WITH (fillfactor = 70);
CREATE INDEX IF NOT EXISTS hits_expiry ON hits (expires_at_ms);
"""
# One atomic upsert. A late hit for an older window is counted in the row's newer window.
INCREMENT = """
INSERT INTO hits AS old VALUES ($1, $2, 1, $3) ON CONFLICT (key) DO UPDATE SET
    count = CASE WHEN old.number >= excluded.number THEN old.count + 1 ELSE 1 END,
    number = greatest(old.number, excluded.number),
    expires_at_ms = greatest(old.expires_at_ms, excluded.expires_at_ms)
RETURNING count
"""
REMOVE_OLD = """
DELETE FROM hits WHERE key IN (
    SELECT key FROM hits WHERE expires_at_ms < $1 ORDER BY expires_at_ms LIMIT 5000 FOR UPDATE SKIP LOCKED
)
"""


async def main(address: str) -> None:
    """Makes several concurrent login attempts."""
    # Behind PgBouncer add statement_cache_size=0.
    async with asyncpg.create_pool(address, min_size=1, max_size=4) as pool:
        await pool.execute(TABLE)

        async def increment(key: str, window: int, expires_at_ms: int) -> int:
            return int(await pool.fetchval(INCREMENT, key, window, expires_at_ms))

        # If the database fails, this process keeps limiting by itself.
        logins = ratelimit.shared("5/minute", name="login", store=increment, on_store_error="local")
        decisions = await asyncio.gather(*(logins.acheck("ada") for _ in range(7)))
        print(sum(map(bool, decisions)), "of", len(decisions), "logins are allowed")
        # Run this periodically, for example once a minute.
        await pool.execute(REMOVE_OLD, int(time.time() * 1000))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
