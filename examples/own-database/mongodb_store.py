"""Limits in MongoDB, with PyMongo. Set RATELIMIT_MONGODB to a URL with a database, such as mongodb://localhost/app.

MongoDB's retryable writes are safe here, because the server applies each only once.
"""

import os

from bson import DatetimeMS
from pymongo import MongoClient
from pymongo.errors import DuplicateKeyError

import ratelimit

client: MongoClient[dict[str, str | DatetimeMS]] = MongoClient(
    os.environ["RATELIMIT_MONGODB"],
    connect=False,  # Each worker connects after its fork.
    readPreference="primary",  # A secondary can return an old value.
    timeoutMS=2000,
    w="majority",  # A failover can roll back other writes.
)
documents = client.get_default_database()["ratelimit"]


def load(key: str) -> str | None:
    document = documents.find_one({"_id": key}, ["v"])
    return str(document["v"]) if document else None


def swap(key: str, old: str | None, new: str, expires_at_ms: int) -> bool:
    document: dict[str, str | DatetimeMS] = {"_id": key, "v": new, "expires_at": DatetimeMS(expires_at_ms)}
    if old is not None:
        return documents.replace_one({"_id": key, "v": old}, document).matched_count == 1
    try:
        documents.insert_one(document)
    except DuplicateKeyError:
        return False
    return True


store = ratelimit.swap_store(load, swap)


def create_index() -> None:
    """Run this once. With this TTL index, MongoDB deletes expired documents every minute."""
    documents.create_index("expires_at", expireAfterSeconds=0)
