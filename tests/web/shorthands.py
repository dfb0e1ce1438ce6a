"""The limits, steps and responses that many rows have in common."""

from row import Limit, Step

JSON = "application/problem+json"
TITLES = {
    "quota-exceeded": "Request cannot be satisfied as assigned quota has been exceeded",
    "temporary-reduced-capacity": "Request cannot be satisfied due to temporary server capacity constraints",
}
QUOTA, CAPACITY = TITLES


def hourly(permits: int, **options: str | int | bool) -> Limit:
    """The window slides, so that none ends during a test."""
    return {"limit": f"sliding {permits}/hour", **options}


def shown(*limits: tuple[str, int, int]) -> dict[str, str]:
    """Returns the fields for limits: of each its name, its permits, and those that remain."""
    return {
        "ratelimit-policy": ", ".join(f'"{name}";q={permits};w=3600' for name, permits, _ in limits),
        "ratelimit": ", ".join(f'"{name}";a={left};w=#;r={left};t=#' for name, _, left in limits),
    }


def problem(kind: str, detail: str, name: str = "default", status: int = 429) -> str:
    head = f'"type":"https://iana.org/assignments/http-problem-types#{kind}","title":"{TITLES[kind]}"'
    return f'{{{head},"status":{status},"detail":"{detail}","violated-policies":["{name}"]}}'


def used_up(name: str) -> str:
    return problem(QUOTA, rf"Policy \"{name}\" is used up. Try again in # seconds.", name)


def too_costly(name: str) -> str:
    return problem(QUOTA, rf"The request costs more than policy \"{name}\" has left. Try again in # seconds.", name)


def blocked(name: str) -> str:
    return problem(QUOTA, rf"This client is blocked under policy \"{name}\". Try again in # seconds.", name)


def unlimited(*lines: str) -> Step:
    """A request about which no limit is asked."""
    return Step(200, lines, fields={}, body="remaining=")


def once(*lines: str) -> list[Step]:
    """A new key passes a limit of one, and is then refused."""
    return [Step(200, lines), Step(429, lines)]


WAIT = {"retry-after": "#"}
LAST = shown(("default", 1, 0))
