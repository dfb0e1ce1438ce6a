"""Describes a vector file of quotas as JSON Schema."""

from schema import COUNT, HEX, NAMED, record, ref, schema

TEXT = {"type": "string"}
BOOLEAN = {"type": "boolean"}


def array(items: dict) -> dict:
    return {"type": "array", "items": items}


def step(op: str, arguments: dict, *answers: dict) -> dict:
    error = record({"error": {"oneOf": [ref("error"), ref("saved_error")]}})
    members = {"op": {"const": op}, **arguments, "expect": {"oneOf": [*answers, error]}}
    return record(members) if op == "check_all" else on_a_limiter(members)


def on_a_limiter(members: dict) -> dict:
    return record({**members, "limiter": COUNT}, {"view": TEXT})


def step_schemas() -> list[dict]:
    key, now, cost, decision = {"key": ref("key")}, {"now_ms": COUNT}, {"cost": COUNT}, ref("decision")
    allowed, refused = record({"decisions": array(decision)}), record({"index": COUNT, "refusal": decision})
    return [
        *(step(op, {**key, **cost, **now}, decision) for op in ("check", "peek", "charge")),
        step("block", {**key, "ms": COUNT, **now}, decision),
        step("settle", {"of": COUNT, **key, **cost, **now}, record({"change": {"type": "integer"}})),
        step("refund", {"of": COUNT, **key, **now}, record({"refunded": COUNT})),
        step("remaining", {**key, **now}, record({"remaining": COUNT})),
        step("usage", {**key, **now}, record({"usage": array(ref("usage"))})),
        step("reset", key, record({"had_row": BOOLEAN})),
        step("check_all", {"parts": array(on_a_limiter({**key, **cost})), **now}, allowed, refused),
        step("with_limits", {"view": TEXT}),
        step("sweep", now, record({"removed": COUNT})),
        step("len", {}, record({"len": COUNT})),
        step("stats", {}, record({"stats": ref("stats")})),
        step("save", {}, record({"bytes": HEX})),
        step("restore", {"bytes": HEX, **now}, record({"keys": COUNT, "changed_policies": COUNT})),
    ]


def quota_schema() -> dict:
    shared = schema()["$defs"]
    needs = {
        "description": "table: a cap, sweeps, len or stats. save: save or restore. old_time: time goes back. "
        "usage: the step usage. bucket_views: a view changes a token bucket.",
        **array({"enum": ["bucket_views", "old_time", "save", "table", "usage"]}),
    }
    limiters = array(record({"limits": TEXT}, {"max_identities": COUNT, "lockout_ms": COUNT}))
    case = {"type": {"const": "quota"}, **NAMED, "needs": needs, "limiters": limiters, "steps": array(ref("step"))}
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "Vectors of views, charges, settlements, blocks and check_all",
        "description": "A case makes its limiters, each with counts of its own, and runs its steps in order. "
        "`limits` is a policy string, which can have calendars and steps. "
        "`limiter` is an index into them. With `view` the call goes to with_limits(view) of that limiter. "
        "`of` is the number, from 0, of the step that made the decision. All numbers are safe in a double.",
        **record({"name": TEXT, "probes": TEXT, "cases": array(record(case))}),
        "$defs": {
            "step": {"oneOf": step_schemas()},
            "decision": record({**shared["decision"]["properties"], "blocked": BOOLEAN}),
            "usage": {
                "description": "The usage of one policy, whose index is `policy`.",
                **record(
                    {
                        **dict.fromkeys(("policy", "limit", "used", "remaining", "reset_after_ms"), COUNT),
                        "blocked": BOOLEAN,
                    }
                ),
            },
            **{name: shared[name] for name in ("key", "stats", "error", "saved_error")},
        },
    }
