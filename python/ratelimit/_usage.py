"""What a key has used of a policy."""

from typing import NamedTuple


class Usage(NamedTuple):
    """What a key has used of one policy, as `usage` returns it.

    A blocked key shows its state at the end of the block.
    """

    policy: int
    """The index of the policy in the limiter's `policies`."""
    limit: int
    """The limit of that policy, or the capacity of a token bucket."""
    used: int
    """The permits that count against the key, rounded up for a bucket. Charges and views can put it above `limit`."""
    remaining: int
    """`limit - used`, or 0 if that is negative."""
    reset_after_ms: int
    """The milliseconds until a fixed window ends. Otherwise until `remaining` increases, or 0 if it cannot."""
    blocked: bool
    """Whether the key is blocked, by `block` or a lockout."""

    @property
    def reset_after(self) -> float:
        """`reset_after_ms` in seconds."""
        return self.reset_after_ms / 1000
