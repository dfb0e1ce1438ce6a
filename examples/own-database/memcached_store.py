"""Limits in Memcached, with pymemcache. Set RATELIMIT_MEMCACHED to the server's host:port.

Memcached deletes expired keys by itself. It also evicts keys when it is full, which resets their limits.
"""

import os

from pymemcache.client.base import PooledClient

import ratelimit

SERVER = os.environ["RATELIMIT_MEMCACHED"]

client = PooledClient(
    SERVER,
    default_noreply=False,  # By default, `add` returns True without waiting for the result.
    no_delay=True,
    connect_timeout=2,
    timeout=2,
    pool_idle_timeout=1,  # After a restart of the server, each idle connection would fail one check.
)

# A forked worker must not use its parent's sockets.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=client.close)


def load(key: str) -> str | None:
    value = client.get(key)
    return None if value is None else value.decode()


def swap(key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
    expire = expires_at_ms // 1000  # A Unix time, because Memcached misreads a duration of over 30 days.
    if expire >= 2**31:
        expire = 0  # Never. A time after 2038 would overflow, and delete the key at once.
    if old is None:
        return bool(client.add(key, new, expire))
    value, token = client.gets(key)
    return value == old.encode() and bool(client.cas(key, new, token, expire))


store = ratelimit.swap_store(load, swap)
