"""Builds the cases of policy strings with calendars and steps."""

import policy_text
import window_code
from case import Disagreement
from refusal import Refused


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
