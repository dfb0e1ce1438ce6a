"""Builds and describes the cases of policy strings with calendars and steps."""

import policy_text
import window_code
from case import Disagreement
from refusal import Refused
from schema import COUNT, NAMED, record, ref, schema

TEXT = {"type": "string"}


def window(policy: dict) -> dict:
    code = window_code.encode(policy)
    return {"window_ms": policy.get("window_ms") or policy["refill_period_ms"], **({"code": code} if code else {})}


class PolicyString:
    """Parses a policy string. `says` is the canonical string, or the error as "code field offset"."""

    type = "string"
    fault = ()

    def __init__(self, name: str, why: str, text: str, says: str, advice: str | None = None) -> None:
        self.name = name
        try:
            policies = policy_text.parse(text)
        except Refused as refused:
            got = f"{refused.code} {refused.field} {refused.offset}"
            expect = {"error": refused.as_data(), **({"advice": advice} if advice else {})}
        else:
            got = policy_text.write(policies)
            expect = {"canonical": got, "windows": [window(policy) for policy in policies]}
            if policy_text.parse(got) != policies:
                raise Disagreement(f"{name}: {got!r} does not parse back")
        if got != says:
            raise Disagreement(f"{name}: {says!r} is said where the model says {got!r}")
        self.data = {"type": self.type, "name": name, "why": why, "text": text, "expect": expect}

    def as_data(self) -> dict:
        return self.data


def string_schema() -> dict:
    each = record(
        {"window_ms": {**COUNT, "description": "The window, a calendar's longest period, or a refill period."}},
        {"code": {**COUNT, "description": "Of a calendar or a step: the window of Rust's Policy, in milliseconds."}},
    )
    parsed = record({"canonical": TEXT, "windows": {"type": "array", "items": each}})
    refused = record({"error": ref("error")}, {"advice": {**TEXT, "description": "The message contains this."}})
    case = record({"type": {"const": "string"}, **NAMED, "text": TEXT, "expect": {"oneOf": [parsed, refused]}})
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "Vectors of policy strings with calendars and steps",
        "description": "A case parses `text`. It expects an error, or the canonical string, which parses to the same "
        "policies, and the window of each policy. index.json lists the files as string_files.",
        **record({"name": TEXT, "probes": TEXT, "cases": {"type": "array", "items": case}}),
        "$defs": {"error": schema()["$defs"]["error"]},
    }
