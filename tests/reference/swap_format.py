"""Writes the fixture of the swap store's keys and values, as docs/internals/swap-format.md describes them."""

import hashlib
import re
import struct

import policy_text
import saved
import window_code
from bucket_rate import in_effect
from case import as_key
from identity import row_key
from leases.store import KEY, WIDE_LIMIT, LeaseStore, Unswept
from model import Row
from vector_file import case_text

START_MS = 1_767_225_600_000
MARGIN_MS = 300_000
EMPTY = "00"
RECORD_VERSION = 2


def storage_key(name: str, policies: list[dict], key: dict) -> str:
    hashed = struct.pack("<Q", len(name.encode())) + name.encode()
    for policy in policies:
        if policy["algorithm"] == "token_bucket":
            numbers = (policy["capacity"], policy["refill_period_ms"], policy["refill"])
        else:
            numbers = (policy["limit"], window_code.encode(policy) or policy["window_ms"], 0)
        hashed += struct.pack("<BQQQ", saved.ALGORITHM_BYTES[policy["algorithm"]], *numbers)
    letters = re.sub(r"[^A-Za-z0-9_-]", "_", name[:40]).lower()
    kind, content = row_key(key)
    return f"rl1:{letters}:{hashlib.sha256(hashed).hexdigest()[:12]}:{kind}{content.hex()}"


def record(policies: list[dict], row: Row | None) -> str:
    if row is None:
        return EMPTY
    return (bytes([RECORD_VERSION]) + saved.encode_row(policies, row.clock, row.states, row.blocked)).hex()


class Case:
    """The calls on one key, and what is stored after each. Their times are given from START_MS."""

    def __init__(self, head: dict, name: str, limits: str, key: str | dict) -> None:
        self.policies = [in_effect(policy) for policy in policy_text.parse(limits)]
        self.model, self.key = Unswept(self.policies), as_key(key)
        self.head = {**head, "name": name, "key": self.key, "storage_key": storage_key(name, self.policies, self.key)}
        self.steps: list[dict] = []

    def add(self, call: dict, result: bool | int, value: str, ends_at_ms: int) -> None:
        is_swapped = value != (self.steps[-1]["value"] if self.steps else EMPTY)
        expires_in_ms = max(0, ends_at_ms - call["now_ms"]) + MARGIN_MS if is_swapped else None
        self.steps.append({**call, "result": result, "value": value, "expires_in_ms": expires_in_ms})

    def as_data(self) -> dict:
        return {**self.head, "steps": self.steps}


class RateCase(Case):
    def __init__(self, why: str, name: str, limits: str, key: str | dict = "ada") -> None:
        super().__init__({"why": why, "limits": limits}, name, limits, key)
        self.decisions: dict[int, dict] = {}

    def _add(self, op: str, ms: int, result: bool | int, **arguments: int) -> "RateCase":
        row = self.model.rows.get(row_key(self.key))
        call = {"op": op, "now_ms": START_MS + ms, **arguments}
        self.add(call, result, record(self.policies, row), self.model.ends_at(row) if row else 0)
        return self

    def check(self, ms: int, cost: int = 1) -> "RateCase":
        made = self.decisions[len(self.steps)] = self.model.check(self.key, START_MS + ms, cost)
        return self._add("check", ms, made["kind"] == "allowed", cost=cost)

    def charge(self, ms: int, cost: int) -> "RateCase":
        return self._add("charge", ms, self.model.charge(self.key, START_MS + ms, cost)["kind"] == "allowed", cost=cost)

    def block(self, ms: int, for_ms: int) -> "RateCase":
        return self._add("block", ms, self.model.block(self.key, START_MS + ms, for_ms)["blocked"], for_ms=for_ms)

    def refund(self, ms: int, of: int) -> "RateCase":
        return self._add("refund", ms, self.model.refund(self.key, self.decisions[of], START_MS + ms), of=of)

    def reset(self, ms: int) -> "RateCase":
        return self._add("reset", ms, self.model.reset(self.key))


class LeaseCase(Case):
    def __init__(self, why: str, name: str, limit: int, lease_ms: int, key: str | dict = "ada") -> None:
        head = {"why": why, "limit": limit, "lease_ms": lease_ms}
        super().__init__(head, name, f"sliding {WIDE_LIMIT}/{lease_ms}ms", key)
        self.store, self.limit = LeaseStore(lease_ms), limit

    def _stored_id(self, run: str) -> str:
        kind, content = row_key(self.key)
        return hashlib.sha256(struct.pack("<BQ", kind, len(content)) + content + run.encode()).hexdigest()[:24]

    def _add(self, op: str, ms: int, run: str, result: bool) -> "LeaseCase":
        store, now_ms = self.store, START_MS + ms
        entries = [(at_ms, 0, lease) for lease, at_ms in store.granted_at.items()]
        entries += [(at_ms, 1, lease) for lease, at_ms in store.buried_at.items()]
        entries = sorted(entry for entry in entries if now_ms < entry[0] + store.lease_ms)
        row = store.rows.get(row_key(KEY))
        value, last_ms = record(self.policies, row) + (":01" if entries else ""), 0
        for at_ms, is_tombstone, lease in entries:
            value += lease + saved.number(2 * (at_ms - last_ms) + is_tombstone).hex()
            last_ms = at_ms
        ends_at_ms = max(self.model.ends_at(row) if row else 0, last_ms + store.lease_ms)
        self.add({"op": op, "now_ms": now_ms, "id": run, "stored_id": self._stored_id(run)}, result, value, ends_at_ms)
        return self

    def reserve(self, ms: int, run: str) -> "LeaseCase":
        made = self.store.put(self._stored_id(run), self.limit, START_MS + ms)
        return self._add("reserve", ms, run, made["kind"] == "allowed")

    def release(self, ms: int, run: str) -> "LeaseCase":
        self.store.drop(self._stored_id(run), START_MS + ms)
        return self._add("release", ms, run, True)

    def bury(self, ms: int, run: str) -> "LeaseCase":
        self.store.bury(self._stored_id(run), START_MS + ms)
        return self._add("bury", ms, run, True)


def parts(*texts: str) -> dict:
    return {"parts": [text.encode().hex() for text in texts]}


def key_cases() -> list[Case]:
    named = [
        ("A name is written in lower case.", "Login-API_2", "ada"),
        ("A name that differs only in case has another digest.", "login-api_2", "ada"),
        ("Each other character of a name becomes one underscore.", "café:注文 😀", "ada"),
        ("The longest storage key has 40 characters of the name, and 64 bytes.", "N" * 39 + "é" + "x" * 20, "k" * 64),
        ("No collation merges this key with the next two.", "api", "jose"),
        ("A key keeps its case.", "api", "Jose"),
        ("A key is UTF-8.", "api", "josé"),
        ("A key can be empty.", "api", ""),
        ("A key can be any bytes.", "api", {"hex": "00ff20"}),
        ("A key of 65 bytes is stored as its SHA-256.", "api", "k" * 65),
        ("A list of parts is another kind of key.", "api", parts("ada", "/search")),
        ("A long list of parts is stored as its SHA-256.", "api", parts("a" * 40, "b" * 40)),
    ]
    return [RateCase(why, name, "5/minute", key).check(1_000) for why, name, key in named]


def value_cases() -> list[Case]:
    fixed = RateCase("A fixed window expires with its window, and a denial writes nothing.", "api", "3/minute")
    bucket = RateCase("A bucket stores its deficit, also in debt.", "api", "bucket 10 + 1/second")
    sliding = RateCase("A sliding window stores its grants.", "api", "sliding 3/minute")
    stack = RateCase("A stack has one value.", "api", "2/second; bucket 5 + 1/minute; sliding 9/hour")
    calendar = RateCase("Calendars and steps enter the digest.", "api", "100/month; sliding 50/day by hour")
    block = RateCase("A block sets a flag, and outlasts the window.", "login", "sliding 5/minute")
    reset = RateCase("A reset writes 00, unless there is no record.", "login", "sliding 5/minute")
    return [
        fixed.check(1_000).check(2_000, 2).check(3_000).refund(4_000, of=0).check(61_000),
        bucket.check(0, 4).check(1_500).charge(2_000, 20).check(3_000).check(60_000),
        sliding.check(0).check(20_000, 2).check(30_000).refund(31_000, of=0).check(70_000).charge(85_000, 7),
        stack.check(0).check(500).check(600).check(1_200, 2),
        calendar.check(1_000, 7).check(5_400_000, 3),
        block.check(0).block(1_000, 900_000).check(2_000).check(901_000),
        reset.reset(0).check(1_000).reset(2_000).reset(3_000).check(4_000),
    ]


def lease_cases() -> list[Case]:
    held = LeaseCase("Lease IDs follow the record, oldest first.", "Jobs", 2, 60_000)
    held.reserve(0, "run-1").reserve(1_000, "run-é").reserve(2_000, "run-3").reserve(3_000, "run-1")
    expired = LeaseCase("A write removes expired IDs.", "jobs", 1, 15_000, parts("team", "7"))
    return [held.release(4_000, "run-é").release(5_000, "run-1"), expired.reserve(0, "a").reserve(15_000, "b")]


def tombstone_cases() -> list[Case]:
    case = LeaseCase("A tombstone needs no record, and denies its ID.", "jobs", 2, 60_000)
    return [case.bury(0, "run-1").reserve(1_000, "run-1").reserve(2_000, "run-2").bury(3_000, "run-2")]


def fixture() -> str:
    lists = {"rate_limits": key_cases() + value_cases(), "reservations": lease_cases(), "tombstones": tombstone_cases()}
    texts = {name: ",\n".join(case_text(case.as_data()) for case in cases) for name, cases in lists.items()}
    return "{" + ",\n".join(f'"{name}":[\n{text}\n]' for name, text in texts.items()) + "}\n"
