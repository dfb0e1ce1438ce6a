from collections.abc import Iterator

from case import Question
from over_http.case import answer_case
from over_http.cases.answers import denied, made

NAME = "answers"
PROBES = "The headers of calendars and steps. The policies of each limit are a policy string."


def cases() -> Iterator[Question]:
    why = "A month or a year has no fixed length, and so no w. A step does not count towards w."
    for name, policies, window in (
        ("day", "100/day in UTC+05:30", ";w=86400"),
        ("week", "100/week from sunday", ";w=604800"),
        ("month", "100/month from day 31", ""),
        ("year", "100/year", ""),
        ("step", "sliding 100/day by minute", ";w=86400"),
    ):
        says = ["pass", f'ratelimit-policy: "default";q=100{window}', 'ratelimit: "default";a=50;w=30;r=50;t=30']
        yield answer_case(name, why, [{"policies": policies, "decision": made()}], says)

    decision = denied(6 * 86_400_000, policy=1, limit=10_000)
    limit = {"policies": "100/minute; 10000/month", "names": ["burst", "plan"], "decision": decision}
    says = [
        "429",
        'ratelimit-policy: "burst";q=100;w=60, "plan";q=10000',
        'ratelimit: "plan";a=0;w=518400;r=0;t=518400',
        "retry-after: 518400",
    ]
    yield answer_case("month-used-up", "Retry-After is the time to the month's end.", [limit], says)

    limit = {"policies": "0/month", "decision": made("exceeds_limit", limit=0, remaining=0, reset=0, retry=None)}
    says = ["429", 'ratelimit-policy: "default";q=0', 'ratelimit: "default";a=0;r=0']
    yield answer_case("month-of-zero", "A month has no w with a limit of 0 either.", [limit], says)
