"""Replays the vectors of policy strings, views, true costs, blocks, usage and check_all on the shared library."""

import json
import unittest
from functools import cache
from typing import Any

import cffi
from test_declarations import DECLARATIONS, LIBRARY, NEVER, ROOT

Json = dict[str, Any]

KINDS = ["allowed", "denied", "saturated", "exceeds_limit"]
ffi = cffi.FFI()
ffi.cdef(DECLARATIONS)
c = ffi.dlopen(str(LIBRARY))


class Failed(Exception):
    """Has the error as the vectors write it, without its name."""


def call(name: str, *arguments: object) -> Any:
    """Calls a function with memory for its last argument, and returns a pointer to that."""
    function = getattr(c, f"ratelimit_{name}")
    result = ffi.new(ffi.typeof(function).args[-1])
    if code := function(*arguments, result):
        field, offset = ffi.string(c.ratelimit_last_error_field()).decode(), c.ratelimit_last_error_offset()
        error = {"code": code, "field": field, "offset": offset}
        raise Failed({name: value for name, value in error.items() if value not in ("", NEVER)})
    return result


@cache
def text(given: str) -> tuple[Any, int]:
    """The cache keeps the bytes alive."""
    return ffi.new("char[]", given.encode()), len(given.encode())


def members(struct: Any) -> Json:
    return {name: getattr(struct, name) for name in dir(struct) if name != "reserved"}


def written(decision: Any) -> Json:
    wait = None if decision.retry_after_ms == NEVER else decision.retry_after_ms
    blocked = c.ratelimit_is_blocked(decision)
    return members(decision) | {"kind": KINDS[decision.kind], "retry_after_ms": wait, "blocked": blocked}


def make(given: Json) -> Any:
    (policies, count), config = parse(given["limits"]), ffi.new("ratelimit_config *")
    named = [(*text(name), *text(str(value))) for name, value in given.items() if name != "limits"]
    options = ffi.new("ratelimit_option[]", named)
    config.size, config.max_identities = ffi.sizeof("ratelimit_config"), 100_000
    config.policies, config.policy_count = policies, count
    config.options, config.option_count = options, len(named)
    return ffi.gc(call("new", config)[0], c.ratelimit_free)


def view(limiters: list[Any], step: Json) -> Any:
    limiter = limiters[step["limiter"]]
    return ffi.gc(call("with_limits", limiter, *text(step["view"]))[0], c.ratelimit_free) if "view" in step else limiter


def check_all(limiters: list[Any], step: Json) -> Json:
    requests = [(view(limiters, part), text(part["key"]["text"]), part["cost"]) for part in step["parts"]]
    decisions = ffi.new("ratelimit_decision[]", len(requests))
    index = call("check_all", requests, len(requests), step["now_ms"], decisions)[0]
    each = [written(decisions + place) for place in range(len(requests))]
    return {"decisions": each} if index == len(each) else {"index": index, "refusal": each[0]}


def run(limiters: list[Any], step: Json, number: int, decisions: dict[int, Any]) -> Json:
    op, now_ms = step["op"], step.get("now_ms")
    if op == "check_all":
        return check_all(limiters, step)
    limiter, key = view(limiters, step), [text(step["key"]["text"])] if "key" in step else None
    if op in ("check", "peek", "charge", "block"):
        decisions[number] = call(op, limiter, key, step["ms" if op == "block" else "cost"], now_ms)
        return written(decisions[number])
    if op == "save":
        buffer = ffi.new("char[]", call(op, limiter, ffi.NULL, 0)[0])
        return {"bytes": ffi.buffer(buffer, call(op, limiter, buffer, len(buffer))[0])[:].hex()}
    if op == "restore":
        saved = bytes.fromhex(step["bytes"])
        return members(call(op, limiter, saved, len(saved), now_ms))
    if op == "usage":
        items = ffi.new("ratelimit_usage_t[4]")
        return {"usage": [members(item) for item in items[0 : call(op, limiter, key, now_ms, items, 4)[0]]]}
    if op == "stats":
        return {"stats": members(call(op, limiter))}
    held = decisions.get(step.get("of", -1))
    name, *arguments = {
        "settle": ("change", key, held, step.get("cost"), now_ms),
        "refund": ("refunded", key, held, now_ms),
        "remaining": ("remaining", key, now_ms),
        "reset": ("had_row", key),
        "sweep": ("removed", now_ms),
        "len": ("len",),
    }[op]
    return {name: call(op, limiter, *arguments)[0]}


def read(name: str) -> Any:
    return json.loads((ROOT / "tests/vectors" / name).read_text("utf-8"))


def cases(listed_as: str) -> list[Json]:
    found = [case for file in read("index.json")[listed_as] for case in read(file["file"])["cases"]]
    assert found, listed_as
    return found


def parse(limits: str) -> tuple[Any, int]:
    policies = ffi.new("ratelimit_policy[4]")
    return policies, call("policies_from_text", *text(limits), policies, 4)[0]


class Quotas(unittest.TestCase):
    def replay(self, case: Json) -> None:
        limiters = [make(given) for given in case["limiters"]]
        decisions: dict[int, Any] = {}
        for number, step in enumerate(case["steps"]):
            step["expect"].get("error", {}).pop("name", None)
            try:
                got = run(limiters, step, number, decisions)
            except Failed as failed:
                got = {"error": failed.args[0]}
            self.assertEqual(got, step["expect"], f"step {number}: {step}")

    def test_every_case_has_its_results(self) -> None:
        for case in cases("quota_files"):
            with self.subTest(case["name"]):
                self.replay(case)

    def test_every_policy_string_has_its_windows_and_survives_the_round_trip(self) -> None:
        for case in cases("string_files"):
            with self.subTest(case["name"]):
                expect = case["expect"]
                if "error" in expect:
                    with self.assertRaises(Failed) as raised:
                        parse(case["text"])
                    del expect["error"]["name"]
                    self.assertEqual(raised.exception.args[0], expect["error"])
                    self.assertIn(expect.get("advice", ""), ffi.string(c.ratelimit_last_error_message()).decode())
                    continue
                (policies, count), buffer = parse(case["text"]), ffi.new("char[256]")
                call("policies_to_text", policies, count, buffer, len(buffer))
                self.assertEqual(ffi.string(buffer).decode(), expect["canonical"])
                lengths = [policy.window_ms for policy in policies[0:count]]
                self.assertEqual(lengths, [window["window_ms"] for window in expect["windows"]])

    def test_usage_reports_too_little_room_and_a_failed_store(self) -> None:
        items = ffi.new("ratelimit_usage_t[2]")
        in_memory = make({"limits": "5/second; 9/day"})
        has_left = make({"limits": "5/second; 9/day", "store": "cluster://?listen=127.0.0.1:0", "name": "api"})
        call("cluster_leave_all", 60_000)
        for limiter, room, status in (in_memory, 1, c.RATELIMIT_BUFFER_TOO_SMALL), (has_left, 2, c.RATELIMIT_NOT_READY):
            with self.assertRaises(Failed) as raised:
                call("usage", limiter, [text("ada")], 0, items, room)
            self.assertEqual((raised.exception.args[0]["code"], items[0].limit), (status, 0))
