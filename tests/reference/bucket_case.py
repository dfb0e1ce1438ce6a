"""Builds the cases of a token bucket's rate: its fraction, its storage key and its warning."""

import hashlib
import struct
from fractions import Fraction

import policy_text
from bucket_rate import in_effect, little_debt, replacement, shortfall
from case import Question, bucket
from policy import judge_policy
from refusal import Refused

NS_PER_MS = 1_000_000
LIMITER_NAME = b"api"


def storage_digest(policy: dict) -> str:
    """Returns the digest by which stores know a limiter with this bucket, as docs/internals/host-file.md defines it."""
    name = struct.pack("<Q", len(LIMITER_NAME)) + LIMITER_NAME
    numbers = struct.pack("<BQQQ", 2, policy["capacity"], policy["refill_period_ms"], policy["refill"])
    return hashlib.sha256(name + numbers).hexdigest()


def bucket_of(capacity: int, refill: int, period_ns: int) -> dict:
    period_ms = Fraction(period_ns, NS_PER_MS)
    if period_ms.denominator == 1:
        policy = in_effect(bucket(capacity, refill, int(period_ms)))
    else:
        policy = replacement(capacity, refill, period_ms) or bucket(capacity, refill, str(period_ms))
    judge_policy(policy)
    return policy


class BucketRate(Question):
    """Creates a bucket. `says` is its string and any warning's numbers, or the error as "code field"."""

    type = "bucket"

    def __init__(self, name: str, why: str, capacity: int, refill: int, period_ns: int, says: str) -> None:
        def ask() -> tuple[dict, str]:
            policy = bucket_of(capacity, refill, period_ns)
            canonical, warning = policy_text.write([policy]), shortfall(policy)
            expect = {"canonical": canonical, "storage_digest": storage_digest(policy)}
            debt = little_debt(policy)
            if debt is not None:
                assert warning is None, "no bucket gets both warnings"
                return {**expect, "debt_warning": debt}, f"{canonical} debt {debt}"
            if warning is None:
                return expect, canonical
            return {**expect, "warning": warning}, "{} allows {per_second} needs {capacity}".format(
                canonical, **warning
            )

        def words(refused: Refused) -> str:
            return f"{refused.code} {refused.field}"

        asked = {"capacity": capacity, "refill": refill, "period_ns": period_ns}
        super().__init__(self.type, name, why, asked, ask, words, says)
