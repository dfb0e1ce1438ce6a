"""A single-file Django project with a site-wide limit by IP address and a stricter limit on search.

Install this package (see Install in README.md of the project), then:

pip install django
python project.py runserver

curl -i http://127.0.0.1:8000/
curl -i 'http://127.0.0.1:8000/search?text=apple'
"""

import os
import sys

from django.conf import settings
from django.core.management import execute_from_command_line
from django.http import HttpRequest, HttpResponse
from django.urls import path

from ratelimit.web import Limits, by_ip

client_ip = by_ip()  # Behind a proxy, add the setting from docs/guides/proxies.md.
limits = Limits(key=client_ip, store=os.environ.get("REDIS_URL", "memory://"))

settings.configure(
    ALLOWED_HOSTS=["127.0.0.1", "localhost"],
    ROOT_URLCONF=__name__,
    MIDDLEWARE=["ratelimit.web.django.RateLimitMiddleware"],
    RATELIMIT=limits.limit("300/minute", name="address"),
)

searches = limits.limit("bucket 5 + 1/s", name="search")


def greet(_: HttpRequest) -> HttpResponse:
    """Has only the site-wide limit."""
    return HttpResponse("hello", content_type="text/plain")


@searches.django
def search(request: HttpRequest) -> HttpResponse:
    """Allows a burst of five searches, then one per second."""
    return HttpResponse(f"nothing found for {request.GET.get('text', '')}", content_type="text/plain")


urlpatterns = [path("", greet), path("search", search)]

if __name__ == "__main__":
    execute_from_command_line(sys.argv)
