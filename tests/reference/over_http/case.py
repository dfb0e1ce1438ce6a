"""Builds the cases of limits over HTTP: each is a question with one answer.

The model computes the expected answer. Each case also states it in a few words, and the generator stops if the two
differ.
"""

from case import Question
from over_http import address, answer, client, pause, terms


def as_bytes(given):
    return given.encode("utf-8") if isinstance(given, str) else given


def as_data(content):
    """Returns bytes as they are written in a vector: as text if they are printable ASCII, else as hex."""
    if content is None:
        return None
    plain = all(32 <= byte < 127 for byte in content)
    return {"text": content.decode("ascii")} if plain else {"hex": content.hex()}


def question(kind, name, why, asked, ask, says, **more):
    """Makes a question. `says` names an error by its field."""
    return Question(kind, name, why, asked, ask, lambda refused: f"E {refused.field}", says, **more)


def address_case(name, why, text, says, prefix=64, **more):
    """`says` is the address's key, or None if this is not an address."""
    text = as_bytes(text)

    def ask():
        found = address.parse(text)
        key = None if found is None else address.key(found, prefix)
        return {"key": key}, key

    return question("address", name, why, {"text": as_data(text), "ipv6_prefix": prefix}, ask, says, **more)


def client_case(name, why, options, peer, lines, says, **more):
    """`says` is the client's key, with a "!" at its end if a warning about an untrusted field is due."""
    lines = [as_bytes(line) for line in ([lines] if isinstance(lines, (str, bytes)) else lines)]
    peer = None if peer is None else as_bytes(peer)

    def ask():
        key, untrusted = client.client(options, peer, lines)
        return {"key": key, "untrusted_field": untrusted}, key + ("!" if untrusted else "")

    asked = {"options": options, "peer": as_data(peer), "lines": [as_data(line) for line in lines]}
    return question("client", name, why, asked, ask, says, **more)


def header_case(name, why, lines, says, **more):
    lines = [as_bytes(line) for line in lines]

    def ask():
        key = client.header(lines)
        return {"key": as_data(key)}, key

    return question("header", name, why, {"lines": [as_data(line) for line in lines]}, ask, says, **more)


def parts_case(name, why, parts, says, **more):
    parts = [None if part is None else as_bytes(part) for part in parts]

    def ask():
        key = client.joined(parts)
        return {"joined": as_data(key)}, key

    return question("parts", name, why, {"parts": [as_data(part) for part in parts]}, ask, says, **more)


def answer_case(name, why, limits, says, accept=(), **more):
    """`says` lists the status ("pass" if all allowed) and the fields as "name: value".

    A warning is the last item, as its code and the name that responses show: `duplicate_policy_name "api-2"`.
    """
    accept = [as_bytes(line) for line in accept]

    def ask():
        made = answer.respond(limits, accept)
        status = "pass" if made["refusal"] is None else str(made["refusal"]["status"])
        lines = [status, *(f"{field}: {value}" for field, value in made["fields"])]
        if made["warning"]:
            code, text = made["warning"].split(": ", 1)
            lines.append(f"{code} {text.split(' as ')[-1]}")
        return made, lines

    asked = {"limits": limits, "accept": [as_data(line) for line in accept]}
    return question("answer", name, why, asked, ask, says, **more)


def missing_key_case(name, why, accept, says, **more):
    accept = [as_bytes(line) for line in accept]

    def ask():
        refused = answer.missing_key(accept)
        return {"refusal": refused}, refused["content_type"].split(";")[0]

    return question("missing_key", name, why, {"accept": [as_data(line) for line in accept]}, ask, says, **more)


def refund_case(name, why, refund_if, outcome, says, **more):
    def ask():
        back = terms.refunds(refund_if, outcome)
        return {"refund": back}, back

    return question("refund", name, why, {"refund_if": refund_if, "outcome": outcome}, ask, says, **more)


def pause_case(name, why, status, lines, says, now_ms, max_pause_ms=3_600_000, backoff_ms=1000):
    """`lines` are headers as "name: value", and `says` is the pause in milliseconds."""
    headers = [as_bytes(line).partition(b": ")[::2] for line in lines]

    def ask():
        ms = pause.pause_ms(status, headers, now_ms, max_pause_ms, backoff_ms)
        return {"pause_ms": ms}, ms

    listed = [[as_data(part) for part in header] for header in headers]
    asked = {
        "status": status,
        "headers": listed,
        "now_ms": now_ms,
        "max_pause_ms": max_pause_ms,
        "backoff_ms": backoff_ms,
    }
    return question("pause", name, why, asked, ask, says)
