from case import bucket, fixed, sliding
from model import decision
from over_http.case import answer_case as case

NAME = "answers"
PROBES = "Status, fields and body for each kind of decision, several policies, nested limits and older fields."

HUNDRED = fixed(100, 60_000)


def made(kind="allowed", policy=0, limit=100, remaining=50, reset=29_001, retry=0, cost=1, at=0):
    return decision(kind, policy, limit, remaining, cost, reset, retry, at)


def denied(retry, **more):
    return made("denied", remaining=0, reset=more.pop("reset", retry), retry=retry, **more)


SATURATED = made("saturated", remaining=0, reset=4_001, retry=4_001)
EXCEEDS = made("exceeds_limit", remaining=0, reset=0, retry=None, cost=101)
POLICY = 'ratelimit-policy: "default";q=100;w=60'


def limit(policies, decision, **options):
    return {"policies": policies if isinstance(policies, list) else [policies], **options, "decision": decision}


def cases():
    yield from kinds()
    yield from seconds()
    yield from longest()
    yield from windows()
    yield from names()
    yield from stacks()
    yield from styles()
    yield from nested()
    yield from without_store()
    yield from permits_left()


def permits_left():
    def too_costly(name, why, decision, policies=HUNDRED, **more):
        return case(name, why, [limit(policies, decision, fields="off")], ["429", "retry-after: 31"], **more)

    some_left = {**denied(30_001), "remaining": 3, "cost": 5}
    why = "A policy with permits left is not used up. The text has no numbers, because `off` hides them."
    yield too_costly("left-off", why, some_left)
    yield too_costly("left-text", why, some_left, accept=["text/plain"])
    why = "In a stack, the fewest permits left are a lower bound for the policy that has denied."
    yield too_costly("left-stack", why, {**some_left, "policy": 1}, [fixed(5, 1_000), HUNDRED])
    why = "The local fallback knows what its own counter has left."
    yield too_costly("left-local", why, {**some_left, "degraded": True})
    why = "Without a permit left, the policy is used up whatever the cost."
    yield too_costly("left-none", why, {**some_left, "remaining": 0})
    why = "A wait that timed out behind other callers can have enough left, so its cost is not the cause."
    yield too_costly("left-enough", why, {**some_left, "remaining": 5})


def without_store():
    def degraded(decision, **options):
        return limit(HUNDRED, {**decision, "degraded": True}, **options)

    why = "If on_store_error allows a request, nothing is known about its key."
    yield case("store-down-allow", why, [degraded(made(remaining=0, reset=0), fields="legacy")], ["pass", POLICY])
    why = "If on_store_error denies a request, the problem is the server's capacity, not the client's quota."
    says = ["429", POLICY, "retry-after: 1"]
    yield case("store-down-deny", why, [degraded(denied(1000))], says)
    yield case("store-down-deny-text", why, [degraded(denied(1000))], says, accept=["text/plain"])
    why = "saturated_status is not for a store that is down: a load balancer would stop using all servers at once."
    yield case("store-down-deny-503", why, [degraded(denied(1000), saturated_status=503)], says)
    why = "A limiter that counts in place of the store knows that the quota is used up."
    says = ["429", POLICY, 'ratelimit: "default";a=0;w=1;r=0;t=1', "retry-after: 1"]
    yield case("store-down-local", why, [degraded(denied(999))], says)
    yield case("store-up", "A wait of one second does not mean a failure.", [limit(HUNDRED, denied(1000))], says)


def kinds():
    item = 'ratelimit: "default";a=50;w=30;r=50;t=30'
    yield case(
        "allowed",
        "An allowed request has the remaining permits in its response.",
        [limit(HUNDRED, made())],
        ["pass", POLICY, item],
    )
    why = "A denied request has the wait in its response: w and Retry-After are the same."
    says = ["429", POLICY, 'ratelimit: "default";a=0;w=31;r=0;t=31', "retry-after: 31"]
    yield case("denied", why, [limit(HUNDRED, denied(30_001, reset=7_000))], says, fault=[98])
    why = "A blocked client is told that it is blocked, and not that its limit is used up."
    blocked = [limit(HUNDRED, {**denied(30_001), "blocked": True})]
    yield case("blocked", why, blocked, says)
    yield case("blocked-text", why, blocked, says, accept=["text/plain"])
    why = "If the cost is above the remaining permits, the response has both the permits and the wait for enough."
    says = ["429", POLICY, 'ratelimit: "default";a=3;w=31;r=3;t=31', "retry-after: 31"]
    yield case("denied-with-some-left", why, [limit(HUNDRED, {**denied(30_001), "remaining": 3, "cost": 5})], says)
    why = "A saturated response has no item in RateLimit, because nothing is known about the key."
    says = ["429", POLICY, "retry-after: 5", "x-ratelimit-saturated: true"]
    yield case("saturated", why, [limit(HUNDRED, SATURATED)], says)
    why = "saturated_status can be 503."
    says = ["503", POLICY, "retry-after: 5", "x-ratelimit-saturated: true"]
    yield case("saturated-503", why, [limit(HUNDRED, SATURATED, saturated_status=503)], says)
    yield case(
        "denied-503",
        "saturated_status is only for saturated requests.",
        [limit(HUNDRED, denied(1), saturated_status=503)],
        ["429", POLICY, 'ratelimit: "default";a=0;w=1;r=0;t=1', "retry-after: 1"],
    )
    why = "If waiting never helps, there is no w and no Retry-After."
    yield case("exceeds-limit", why, [limit(HUNDRED, EXCEEDS)], ["429", POLICY, 'ratelimit: "default";a=0;r=0'])
    why = "A client that does not accept JSON gets the same as plain text."
    for name, decision, status in (
        ("denied", denied(1), "429"),
        ("saturated", SATURATED, "503"),
        ("exceeds", EXCEEDS, "429"),
    ):
        limits = [limit(HUNDRED, decision, saturated_status=503, fields="off")]
        says = [status] + {
            "denied": ["retry-after: 1"],
            "saturated": ["retry-after: 5", "x-ratelimit-saturated: true"],
        }.get(name, [])
        yield case(f"text-{name}", why, limits, says, accept=["text/html"])


def seconds():
    why = "Seconds are rounded up, and at least 1 on a refusal."
    for ms, t in (
        (1, 1),
        (999, 1),
        (1_000, 1),
        (1_001, 2),
        (59_999, 60),
        (31_622_400_000, 31_622_400),
        (2**53 - 1, 9_007_199_254_741),
    ):
        says = ["429", POLICY, f'ratelimit: "default";a=0;w={t};r=0;t={t}', f"retry-after: {t}"]
        yield case(f"denied-{ms}", why, [limit(HUNDRED, denied(ms))], says, fault=[22])
        says = ["pass", POLICY, f'ratelimit: "default";a=50;w={t};r=50;t={t}']
        yield case(f"allowed-{ms}", why, [limit(HUNDRED, made(reset=ms))], says)
    says = ["429", POLICY, 'ratelimit: "default";a=0;w=1;r=0;t=1', "retry-after: 1"]
    yield case("denied-0", why, [limit(HUNDRED, denied(0))], says)
    says = ["pass", POLICY, 'ratelimit: "default";a=100;w=0;r=100;t=0']
    yield case(
        "allowed-full",
        "The limit is full, so there is no time to wait.",
        [limit(HUNDRED, made(remaining=100, reset=0))],
        says,
    )


def longest():
    why = "A wait above the largest integer of a field becomes that integer."
    for ms in (999_999_999_999_999_000, 999_999_999_999_999_001, 2**64 - 2):
        says = [
            "429",
            POLICY,
            'ratelimit: "default";a=0;w=999999999999999;r=0;t=999999999999999',
            "retry-after: 999999999999999",
        ]
        yield case(f"denied-{ms}", why, [limit(HUNDRED, denied(ms))], says)
    says = ["pass", POLICY, 'ratelimit: "default";a=50;w=999999999999999;r=50;t=999999999999999']
    yield case("allowed-longest", why, [limit(HUNDRED, made(reset=2**64 - 1))], says)


def windows():
    why = "w is the window, a bucket's the time from empty to full, rounded up; below a second q is scaled to a second."
    for index, (policy, q, w) in enumerate(
        [
            (fixed(1, 1), 1_000, 1),
            (fixed(2**32 - 1, 1), 4_294_967_295_000, 1),
            (fixed(5, 300), 16, 1),
            (fixed(5, 999), 5, 1),
            (fixed(5, 1_000), 5, 1),
            (fixed(5, 1_001), 5, 2),
            (fixed(2**32 - 1, 31_622_400_000), 2**32 - 1, 31_622_400),
            (fixed(0, 1), 0, 1),
            (fixed(0, 60_000), 0, 60),
            (sliding(30, 10_000), 30, 10),
            (sliding(3, 20), 150, 1),
            (bucket(10, 1), 10, 10),
            (bucket(10, 3), 10, 4),
            (bucket(1, 1_000), 1_000, 1),
            (bucket(1, 100), 100, 1),
            (bucket(10, 11), 11, 1),
            (bucket(2, 7, 3_000), 2, 1),
            (bucket(2, 7, 3_500), 2, 1),
            (bucket(2, 7, 3_501), 2, 2),
            (bucket(0, 1), 0, 1),
            (bucket(2**20, 1, 2**32), 2**20, 4_503_599_627_371),
            (bucket(2**32 - 1, 2**32 - 1, 1), 4_294_967_295_000, 1),
        ],
        1,
    ):
        says = ["pass", f'ratelimit-policy: "default";q={q};w={w}', 'ratelimit: "default";a=50;w=30;r=50;t=30']
        yield case(f"window-{index}", why, [limit(policy, made())], says)


def names():
    why = "Quotes and backslashes in a name are escaped, in fields and in JSON."
    for index, (name, quoted) in enumerate(
        [
            ("login", "login"),
            ("a b;c=d,e", "a b;c=d,e"),
            ('say "no"', r"say \"no\""),
            ("back\\slash", r"back\\slash"),
            ("~!'()*/<>", "~!'()*/<>"),
            (" ", " "),
            ("n" * 1000, "n" * 1000),
        ],
        1,
    ):
        limits = [limit(HUNDRED, denied(30_000), names=[name])]
        says = [
            "429",
            f'ratelimit-policy: "{quoted}";q=100;w=60',
            f'ratelimit: "{quoted}";a=0;w=30;r=0;t=30',
            "retry-after: 30",
        ]
        yield case(f"name-{index}", why, limits, says)
        yield case(f"name-in-text-{index}", why, limits, says, accept=["text/plain"])


def stacks():
    stack = [fixed(5, 1_000), sliding(1_000, 86_400_000)]
    policies = 'ratelimit-policy: "default-0";q=5;w=1, "default-1";q=1000;w=86400'
    why = "RateLimit-Policy lists all policies of a limiter. RateLimit has the one that the decision refers to."
    decision = made(policy=1, limit=1_000, remaining=3, reset=5_000)
    yield case("stack", why, [limit(stack, decision)], ["pass", policies, 'ratelimit: "default-1";a=3;w=5;r=3;t=5'])
    says = ["429", policies, 'ratelimit: "default-0";a=0;w=1;r=0;t=1', "retry-after: 1"]
    yield case("stack-denied", why, [limit(stack, denied(700, limit=5))], says)
    says = ["429", policies, 'ratelimit: "default-1";a=0;r=0']
    yield case("stack-exceeds", why, [limit(stack, {**EXCEEDS, "policy": 1})], says)
    says = ["429", policies, "retry-after: 5", "x-ratelimit-saturated: true"]
    yield case("stack-saturated", why, [limit(stack, SATURATED)], says)
    named = {"names": ["burst", "daily"]}
    policies = 'ratelimit-policy: "burst";q=5;w=1, "daily";q=1000;w=86400'
    yield case(
        "stack-named", why, [limit(stack, decision, **named)], ["pass", policies, 'ratelimit: "daily";a=3;w=5;r=3;t=5']
    )
    four = [fixed(1, 1_000), fixed(2, 2_000), fixed(3, 3_000), bucket(4, 1)]
    policies = "ratelimit-policy: " + ", ".join(f'"default-{at}";q={at + 1};w={at + 1}' for at in range(4))
    yield case(
        "stack-of-four",
        why,
        [limit(four, made(policy=3))],
        ["pass", policies, 'ratelimit: "default-3";a=50;w=30;r=50;t=30'],
    )


def styles():
    why = "The older fields are added. The time is in seconds from now."
    legacy = {"fields": "legacy"}
    item = 'ratelimit: "default";a=50;w=30;r=50;t=30'
    old = ["x-ratelimit-limit: 100", "x-ratelimit-remaining: 50", "x-ratelimit-reset: 30"]
    yield case("legacy", why, [limit(HUNDRED, made(), **legacy)], ["pass", POLICY, item, *old])
    old = ["x-ratelimit-limit: 100", "x-ratelimit-remaining: 0", "x-ratelimit-reset: 31"]
    says = ["429", POLICY, 'ratelimit: "default";a=0;w=31;r=0;t=31', *old, "retry-after: 31"]
    yield case("legacy-denied", why, [limit(HUNDRED, denied(30_001), **legacy)], says)
    says = ["429", POLICY, 'ratelimit: "default";a=0;r=0', "x-ratelimit-limit: 100", "x-ratelimit-remaining: 0"]
    yield case(
        "legacy-exceeds", "Without a wait there is no X-RateLimit-Reset.", [limit(HUNDRED, EXCEEDS, **legacy)], says
    )
    says = ["429", POLICY, "retry-after: 5", "x-ratelimit-saturated: true"]
    yield case(
        "legacy-saturated",
        "A saturated response has none of the three older fields.",
        [limit(HUNDRED, SATURATED, **legacy)],
        says,
    )
    why = "With `off` there are no fields, but a refusal still has Retry-After."
    off = {"fields": "off"}
    yield case("off", why, [limit(HUNDRED, made(), **off)], ["pass"])
    yield case("off-denied", why, [limit(HUNDRED, denied(30_001), **off)], ["429", "retry-after: 31"])
    yield case("off-exceeds", why, [limit(HUNDRED, EXCEEDS, **off)], ["429"])
    says = ["429", "retry-after: 5", "x-ratelimit-saturated: true"]
    yield case("off-saturated", why, [limit(HUNDRED, SATURATED, **off)], says)


def nested():
    outer = fixed(1_000, 3_600_000)
    site = limit(outer, made(limit=1_000, remaining=900, reset=60_000), names=["site"])
    policies = 'ratelimit-policy: "site";q=1000;w=3600, "login";q=100;w=60'
    why = "Nested limits add their items, outermost first."
    inner = limit(HUNDRED, made(), names=["login"])
    item = 'ratelimit: "site";a=900;w=60;r=900;t=60, "login";a=50;w=30;r=50;t=30'
    yield case("nested", why, [site, inner], ["pass", policies, item])
    third = limit(sliding(3, 1_000), made(limit=3, remaining=2, reset=1_000), names=["third"])
    says = ["pass", policies + ', "third";q=3;w=1', item + ', "third";a=2;w=1;r=2;t=1']
    yield case("nested-thrice", why, [site, inner, third], says)
    why = "If the innermost limit refuses, the fields also have the decisions of the outer ones."
    refused = limit(HUNDRED, denied(30_000), names=["login"])
    item = 'ratelimit: "site";a=900;w=60;r=900;t=60, "login";a=0;w=30;r=0;t=30'
    yield case("nested-denied", why, [site, refused], ["429", policies, item, "retry-after: 30"])
    full = limit(HUNDRED, SATURATED, names=["login"], saturated_status=503)
    says = ["503", policies, 'ratelimit: "site";a=900;w=60;r=900;t=60', "retry-after: 5", "x-ratelimit-saturated: true"]
    yield case("nested-saturated", why, [site, full], says)
    why = "One limiter that is attached twice takes two permits, so it is listed twice."
    item = 'ratelimit: "default";a=50;w=30;r=50;t=30, "default-2";a=49;w=30;r=49;t=30'
    says = ["pass", f'{POLICY}, "default-2";q=100;w=60', item]
    yield case("nested-same", why, [limit(HUNDRED, made()), limit(HUNDRED, made(remaining=49))], says)

    why = "The older fields are those of the innermost limit that sends them."
    legacy = {"fields": "legacy"}
    old = ["x-ratelimit-limit: 100", "x-ratelimit-remaining: 50", "x-ratelimit-reset: 30"]
    item = 'ratelimit: "site";a=900;w=60;r=900;t=60, "login";a=50;w=30;r=50;t=30'
    yield case("nested-legacy", why, [{**site, **legacy}, {**inner, **legacy}], ["pass", policies, item, *old])
    old = ["x-ratelimit-limit: 1000", "x-ratelimit-remaining: 900", "x-ratelimit-reset: 60"]
    yield case("nested-legacy-outer", why, [{**site, **legacy}, inner], ["pass", policies, item, *old])
    says = ["503", policies, 'ratelimit: "site";a=900;w=60;r=900;t=60', "retry-after: 5", "x-ratelimit-saturated: true"]
    yield case("nested-legacy-saturated", why, [{**site, **legacy}, {**full, **legacy}], says)
    why = "A limit whose fields are off is not shown."
    off = {"fields": "off"}
    says = ["pass", 'ratelimit-policy: "login";q=100;w=60', 'ratelimit: "login";a=50;w=30;r=50;t=30']
    yield case("nested-outer-off", why, [{**site, **off}, inner], says)
    says = [
        "429",
        'ratelimit-policy: "site";q=1000;w=3600',
        'ratelimit: "site";a=900;w=60;r=900;t=60',
        "retry-after: 30",
    ]
    yield case("nested-inner-off", why, [site, {**refused, **off}], says)
