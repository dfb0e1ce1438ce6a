"""Storage backends for the peers. Nothing expires, so no result depends on the time."""

from collections import Counter

from django.core.cache.backends.base import BaseCache
from limits.storage import Storage

counters: Counter[str] = Counter()


class LimitsStorage(Storage):
    """Defining the class registers `counters://` for Flask-Limiter and slowapi."""

    STORAGE_SCHEME = ("counters",)
    base_exceptions = ()

    def incr(self, key, expiry, amount=1):
        counters[key] += amount
        return counters[key]

    def get(self, key):
        return counters[key]

    def get_expiry(self, key):
        return 0

    def check(self):
        return True

    def reset(self):
        counters.clear()

    def clear(self, key):
        del counters[key]


class DjangoCache(BaseCache):
    def __init__(self, location, params):
        super().__init__(params)

    def add(self, key, value, timeout):
        is_new = key not in counters
        counters.setdefault(key, value)
        return is_new

    def incr(self, key):
        counters[key] += 1
        return counters[key]
