from collections.abc import Iterator

from case import Question
from over_http.case import answer_case
from over_http.cases.answers import denied

NAME = "answers"
PROBES = "The headers of concurrency limits. In the place of its policies, such a limit has its number of places."


def cases() -> Iterator[Question]:
    why = "A concurrency limit has the unit concurrent-requests, and no window."
    limit = {"policies": 3, "decision": denied(1000, limit=3)}
    for case, name, options in (("unnamed", "default", {}), ("named", "streams", {"names": ["streams"]})):
        says = [
            "429",
            f'ratelimit-policy: "{name}";q=3;qu="concurrent-requests"',
            f'ratelimit: "{name}";a=0;w=1;r=0;t=1',
            "retry-after: 1",
        ]
        yield answer_case(f"concurrency-{case}", why, [{**limit, **options}], says)
