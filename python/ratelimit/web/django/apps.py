"""Makes `manage.py limits` available if `"ratelimit.web.django"` is in `INSTALLED_APPS`."""

from django.apps import AppConfig


class RateLimitConfig(AppConfig):
    """The application has no models, only the command."""

    name = "ratelimit.web.django"
    label = "ratelimit"
