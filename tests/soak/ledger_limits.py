"""The limits of the ledger's trials."""

from dataclasses import dataclass

MONTH = "10000000/month"
MAX_COST = 80


@dataclass(frozen=True)
class Limit:
    policy: str
    key_count: int = 8

    @property
    def is_bucket(self) -> bool:
        return self.policy.startswith("bucket")


LIMITS = (
    # Few jobs share a key here, so an overcharge cannot hide an undercharge. Elsewhere, queued charges join in sums.
    Limit(MONTH, key_count=500),
    Limit(f"400/second; {MONTH}"),
    Limit("sliding 100000/day by hour"),
    Limit(f"sliding 600/4s; {MONTH}"),
    Limit("bucket 1500 + 10/second"),
)
