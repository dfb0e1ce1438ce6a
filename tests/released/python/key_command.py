"""The JSON of `ratelimit key`, which needs a store that a service has opened."""

import json
import subprocess
import sys
import tempfile
from typing import Any

import ratelimit
from ratelimit import shared

STATE = {"kind": "denied", "blocked": True, "remaining": 0, "limit": 5, "policy": 0}
USAGE = {"policy": 0, "limit": 5, "used": 2, "remaining": 3, "blocked": False}


def key(store: str, *words: str) -> Any:
    options = ["--store", store, "--name", "api", "--limit", "sliding 5/day", "--json"]
    return json.loads(subprocess.check_output([sys.executable, "-m", "ratelimit", "key", *words, *options]))


if sys.platform == "linux":
    with tempfile.TemporaryDirectory() as directory:
        store = f"file://{directory}"
        service = shared("sliding 5/day", name="api", store=store)
        assert service.check("ada", cost=2)
        listed = key(store, "list")
        assert listed.items() >= {"in_use": 1, "blocked": 0}.items()
        assert listed["keys"][0].items() >= {"key": "ada", "sha256": None, "blocked": False}.items()
        for [usage] in (listed["keys"][0]["usage"], key(store, "show", "ada")["usage"]):
            assert usage.items() >= USAGE.items() and isinstance(usage["reset_after_ms"], int)
        for state in (key(store, "block", "bob", "--force"), key(store, "show", "bob")):
            assert state.items() >= STATE.items() and isinstance(state["retry_after_ms"], int)
        assert key(store, "reset", "ada")["was_stored"] is True

        command = [sys.executable, "-m", "ratelimit"]
        [limit] = json.loads(subprocess.check_output([*command, "limits", store, "--json"]))["limits"]
        assert limit.items() >= {"name": "api", "limit": "sliding 5/day"}.items()
        assert isinstance(limit["last_used_ms"], int)
        assert key(store, "block", "bob")["blocked"] is True
        assert service.check("eve", cost=2)
        by_name = [*command, "key", "reset", "eve", "--force", "--store", store, "--name", "api", "--json"]
        assert json.loads(subprocess.check_output(by_name))["usage"][0].items() >= USAGE.items()
        assert isinstance(key(store, "show", "bob")["blocked_until_ms"], int)
        assert key(store, "show", "eve")["blocked_until_ms"] is None

        jobs = ratelimit.Concurrency(3, name="jobs", store=store)
        with jobs.hold("ada"):
            expected: Any = {"show": {"blocked": False, "blocked_until_ms": None}, "reset": {"was_stored": True}}
            for verb, fields in expected.items():
                of_jobs = [*command, "key", verb, "ada", "--store", store, "--name", "jobs", "--json"]
                state = json.loads(subprocess.check_output(of_jobs))
                assert state.items() >= fields.items()
                assert state["usage"][0].items() >= {"policy": 0, "used": 1, "blocked": False}.items()

        plan = "bucket 1000 + 1/hour"
        assert shared("bucket 10 + 1/day", name="plans", store=store).with_limits(plan).check("ada", cost=600)
        of_plan = [*command, "key", "show", "ada", "--store", store, "--name", "plans", "--with-limits", plan, "--json"]
        assert json.loads(subprocess.check_output(of_plan))["usage"][0]["remaining"] == 400
