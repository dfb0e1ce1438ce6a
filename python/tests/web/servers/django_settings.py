"""The settings of a Django project for the tests."""

from ratelimit.web import RateLimit, by_header

SECRET_KEY = "for tests"
ALLOWED_HOSTS = ["127.0.0.1"]
ROOT_URLCONF = "django_urls"
MIDDLEWARE = ["ratelimit.web.django.RateLimitMiddleware"]
RATELIMIT = RateLimit("1000/day", key=by_header("x-client"), name="site")
