"""Saved limiters as bytes, versions 1 to 3, as docs/internals/saved-format.md describes them.

A row is (key, clock, states, blocked): the key as identity.row_key returns it, and the states as algorithms.py
stores them. `encode` writes the newest version, and `decode` reads all. Bytes that no limiter can have saved are
damaged, also if their checksum is right.
"""

import hashlib

import window_code
from identity import DIGEST, LONGEST_WHOLE_KEY, PARTS
from policy import FIELDS, MAX_BUCKET_UNITS, MAX_NOW_MS, MAX_U32, judge_config
from refusal import DAMAGED, NEWER_VERSION, Refused

NEWEST_VERSION = 3
ALGORITHM_BYTES = {"fixed_window": 1, "token_bucket": 2, "sliding_window": 3}
CHECKSUM_LENGTH = 8
DIGEST_LENGTH = 32


def number(value):
    """Writes a number as LEB128."""
    out = bytearray()
    while value >= 0x80:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)
    return bytes(out)


def checksum(data):
    return hashlib.sha256(data).digest()[:CHECKSUM_LENGTH]


def full_level(policy: dict) -> int:
    return policy["capacity"] * policy["refill_period_ms"]


def encode(policies, rows):
    """Returns the bytes of a limiter, its rows in the order of their keys."""
    out = bytes([NEWEST_VERSION]) + number(len(policies))
    for policy in policies:
        code = window_code.encode(policy)
        written = {**policy, "window_ms": code} if code else policy
        numbers = [number(written[field]) for field in FIELDS[policy["algorithm"]]]
        out += bytes([ALGORITHM_BYTES[policy["algorithm"]]]) + b"".join(numbers)
    out += number(len(rows))
    for (kind, key), clock, states, blocked in sorted(rows):
        out += bytes([kind]) + number(len(key)) + key + encode_row(policies, clock, states, blocked)
    return out + checksum(out)


def encode_row(policies: list[dict], clock: int, states: list, blocked: bool) -> bytes:
    """Returns the state of a key: its time, its flags, and the state of each policy."""
    encoded = (encode_state(policy, state) for policy, state in zip(policies, states, strict=True))
    return number(clock) + bytes([blocked]) + b"".join(encoded)


def encode_state(policy: dict, state: int | tuple) -> bytes:
    if policy["algorithm"] == "token_bucket":
        return number(full_level(policy) - state)
    return encode_log(state) if isinstance(state, tuple) else number(state)


def encode_log(log):
    """Writes the grants of a sliding window: how many, then the time since the one before and the permits of each."""
    out = number(len(log))
    before = 0
    for time, permits in log:
        out += number(time - before) + number(permits)
        before = time
    return out


def decode(data):
    """Returns the policies and rows of a saved limiter."""
    body, given = data[:-CHECKSUM_LENGTH], data[-CHECKSUM_LENGTH:]
    if not body or checksum(body) != given:
        raise Refused(DAMAGED)
    if body[0] > NEWEST_VERSION:
        raise Refused(NEWER_VERSION)
    return Reader(body).limiter()


def require(condition):
    if not condition:
        raise Refused(DAMAGED)


class Reader:
    """Reads the bytes between their start and the checksum."""

    def __init__(self, body):
        self.body = body
        self.offset = 0
        self.version = self.byte()

    def bytes(self, length):
        taken = self.body[self.offset : self.offset + length]
        require(len(taken) == length)
        self.offset += length
        return taken

    def byte(self):
        return self.bytes(1)[0]

    def number(self, most=2**64 - 1):
        """Reads a number of at most `most`."""
        value = 0
        for shift in range(0, 64, 7):
            byte = self.byte()
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                require(value <= most)
                return value
        raise Refused(DAMAGED)

    def limiter(self):
        require(self.version > 0)
        policies = [self.policy() for _ in range(self.number())]
        try:
            judge_config(policies, 1)
        except Refused:
            raise Refused(DAMAGED) from None
        rows = [self.row(policies) for _ in range(self.number())]
        require(self.offset == len(self.body))
        return policies, rows

    def policy(self):
        byte = self.byte()
        for algorithm, its in ALGORITHM_BYTES.items():
            if byte == its:
                policy = {"algorithm": algorithm, **{field: self.number() for field in FIELDS[algorithm]}}
                return window_code.decode(policy) if self.version >= 3 else policy
        raise Refused(DAMAGED)

    def row(self, policies):
        kind, length = self.byte(), self.number()
        require(kind <= PARTS + DIGEST)
        require(length == DIGEST_LENGTH if kind & DIGEST else length <= LONGEST_WHOLE_KEY)
        key = self.bytes(length)
        clock = self.number(MAX_NOW_MS)
        flags = self.byte() if self.version >= 2 else 0
        require(flags <= 1)
        return (kind, key), clock, [self.state(policy, clock) for policy in policies], flags == 1

    def state(self, policy, clock):
        if policy["algorithm"] == "token_bucket":
            full = full_level(policy)
            return full - self.number(MAX_BUCKET_UNITS) if self.version >= 2 else self.number(full)
        most = MAX_U32 if self.version >= 2 else policy["limit"]
        if policy["algorithm"] == "fixed_window":
            return self.number(most)
        log = self.log(most, clock)
        require(all(time % policy.get("step_ms", 1) == 0 for time, _ in log))
        return log

    def log(self, most, clock):
        log, time, left = [], 0, most
        for index in range(self.number()):
            since = self.number()
            require(index == 0 or since > 0)
            time += since
            permits = self.number(left)
            require(permits > 0 and time <= clock)
            left -= permits
            log.append((time, permits))
        return tuple(log)
