"""Describes a vector file of limits over HTTP as JSON Schema."""

from schema import COUNT, record, ref, schema

TEXT = {"type": "string"}
BYTES = ref("bytes")
LINES = {"type": "array", "items": BYTES}
NULL = {"type": "null"}
POLICIES = {"type": "array", "items": ref("policy")}


def or_null(form):
    return {"oneOf": [form, NULL]}


def case(kind, asked, expect):
    error = record({"error": ref("error")})
    head = {"type": {"const": kind}, "name": TEXT, "why": TEXT}
    body = {**asked, "expect": {"oneOf": [expect, error]}}
    return record({**head, **body}, {"fault": {"type": "array", "items": COUNT, "minItems": 1}})


def client_options():
    networks = {"type": "array", "items": TEXT}
    return record({}, {"trusted_proxies": {"oneOf": [COUNT, networks]}, "forwarding_field": TEXT, "ipv6_prefix": COUNT})


def limit():
    options = {"names": {"type": "array", "items": TEXT}, "fields": TEXT, "saturated_status": COUNT}
    string = {**TEXT, "description": "A policy string, only in the files that index.json lists as calendar_http_files."}
    places = {**COUNT, "description": "A concurrency limit, only in concurrency_http_files."}
    return record({"policies": {"oneOf": [POLICIES, string, places]}, "decision": or_null(ref("decision"))}, options)


def cases():
    refusal = record({"status": COUNT, "content_type": TEXT, "body": TEXT})
    field = {"type": "array", "items": TEXT, "minItems": 2}
    fields = {"type": "array", "items": field}
    answer = record({"fields": fields, "refusal": or_null(refusal), "warning": or_null(TEXT)})
    client = record({"key": TEXT, "untrusted_field": {"type": "boolean"}})
    pair = {"type": "array", "items": COUNT, "minItems": 2}
    outcome = {"oneOf": [COUNT, {"enum": ["refused_within", "none"]}]}
    return [
        case("address", {"text": BYTES, "ipv6_prefix": COUNT}, record({"key": or_null(TEXT)})),
        case("client", {"options": client_options(), "peer": or_null(BYTES), "lines": LINES}, client),
        case("header", {"lines": LINES}, record({"key": or_null(BYTES)})),
        case("parts", {"parts": {"type": "array", "items": or_null(BYTES)}}, record({"joined": or_null(BYTES)})),
        case("answer", {"limits": {"type": "array", "items": limit(), "minItems": 1}, "accept": LINES}, answer),
        case("missing_key", {"accept": LINES}, record({"refusal": refusal})),
        case(
            "refund",
            {"refund_if": {"type": "array", "items": pair}, "outcome": outcome},
            record({"refund": {"type": "boolean"}}),
        ),
        case(
            "pause",
            {
                "status": COUNT,
                "headers": {"type": "array", "items": LINES},
                "now_ms": COUNT,
                "max_pause_ms": COUNT,
                "backoff_ms": COUNT,
            },
            record({"pause_ms": COUNT}),
        ),
    ]


def http_schema():
    shared = schema()["$defs"]
    shared["decision"]["properties"]["degraded"] = {"const": True, "description": "The store could not be used."}
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "Vectors of limits over HTTP",
        "description": "A file has the cases of one theme. Each is one question with one answer. An address has a key "
        "or none. A client is found from the peer and all lines of the forwarding field. A header and parts make a key "
        "or none. An answer has the fields of a response, outermost limit first, the refusal if the last limit "
        "refused, and a warning if a policy has another name in the response than the user gave it; a limit without a "
        "decision is attached, but was not asked. A missing_key is the refusal of a request without a key. A refund "
        "says whether a request's permits are refunded after its response. A pause is how long a client waits after a "
        "response, whose headers are pairs of name and value. Options that are left out have defaults.",
        **record({"name": TEXT, "probes": TEXT, "cases": {"type": "array", "items": {"oneOf": cases()}}}),
        "$defs": {
            "bytes": {
                "description": "text is its ASCII; hex is bytes.",
                "oneOf": [record({"text": TEXT}), record({"hex": {**TEXT, "pattern": "^([0-9a-f]{2})*$"}})],
            },
            **{name: shared[name] for name in ("number", "policy", "decision", "error")},
        },
    }
