"""Rate limits for web services: FastAPI, Flask, Django, and everything that speaks ASGI or WSGI.

Make a limit once and attach it at any level:

>>> from ratelimit.web import RateLimit, RateLimitMiddleware, by_ip
>>> login = RateLimit("5/minute", key=by_ip(trusted_proxies=1), refund_if=lambda status: status < 400)

- ASGI, Starlette and FastAPI: `app.add_middleware(RateLimitMiddleware, limit="100/minute")`
- one route of FastAPI: `@app.post("/login", dependencies=[login.fastapi()])`
- Flask: `login.init_app(app)` for all views, `@login.flask` for one
- Django: `"ratelimit.web.django.RateLimitMiddleware"` in MIDDLEWARE, `@login.django` for one view, `login.drf` as a
  throttle of the Django REST framework
- WSGI: `app = login.wsgi(app)`

This module imports no framework.
"""

from .._guard import RateLimited
from .asgi import RateLimitMiddleware
from .exchange import decisions
from .keys import by, by_header, by_ip, client
from .limit import RateLimit
from .routes import exempt

__all__ = [
    "RateLimit",
    "RateLimitMiddleware",
    "RateLimited",
    "by",
    "by_header",
    "by_ip",
    "client",
    "decisions",
    "exempt",
]
