"""Replaces the throttles of Django Ninja.

Keep every `throttle=` argument, and replace only the classes. Ninja then still selects
each operation's throttles, and runs them between authentication and validation.

Ninja also still writes the 429, so these limits send no `RateLimit` headers, and
`manage.py limits` does not list them.
"""

from contextvars import ContextVar
from hashlib import sha256

from django.http import HttpRequest
from ninja.throttling import BaseThrottle

from ratelimit.web import by_ip
from ratelimit.web.django import limits

client_ip = by_ip  # Behind a proxy: by_ip(trusted_proxies=...)

# Ninja shares one throttle object between all requests.
retry_after: ContextVar[float | None] = ContextVar("retry_after")


class Throttle(BaseThrottle):
    def __init__(self, policy: str, name: str, only_guests: bool = False) -> None:
        self.policy = policy
        self.name = name
        self.only_guests = only_guests

    def key(self, request: HttpRequest) -> str:
        auth = getattr(request, "auth", None)
        if auth is None:
            return client_ip(request)
        return sha256(str(auth).encode()).hexdigest()  # Keeps tokens out of the store.

    def allow_request(self, request: HttpRequest) -> bool:
        if self.only_guests and getattr(request, "auth", None) is not None:
            return True
        decision = limits.shared(self.policy, name=self.name).check(self.key(request))
        retry_after.set(decision.retry_after)
        return decision.allowed

    def wait(self) -> float | None:
        return retry_after.get()


class UserThrottle(Throttle):
    def key(self, request: HttpRequest) -> str:
        return str(request.user.pk or client_ip(request))


# Give each policy its own name. Each name has its own counters, whereas Ninja's
# throttles of one class shared theirs.

# AnonRateThrottle("10/h")
guests = Throttle("sliding 10/h", "guests", only_guests=True)
# AuthRateThrottle("20/h")
authenticated = Throttle("sliding 20/h", "auth")
# UserRateThrottle("3/h")
users = UserThrottle("sliding 3/h", "user")
