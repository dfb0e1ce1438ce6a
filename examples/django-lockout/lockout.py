"""A Django login. After five failures, the next attempt locks the user out for 15 minutes in all workers.

REDIS_URL=redis://localhost gunicorn --workers 4 lockout:app
curl -i -d 'name=ada&password=wrong' http://127.0.0.1:8000/login
"""

import os
import unicodedata

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse
from django.urls import path
from django.utils.crypto import constant_time_compare

from ratelimit.web import RateLimit, by_ip

settings.configure(ALLOWED_HOSTS=["127.0.0.1", "localhost"], ROOT_URLCONF=__name__)

failures = RateLimit(
    "sliding 5/10m",
    # The name as Django's login form normalizes it. With the name alone, anyone could lock the real user out.
    key=[by_ip, lambda request: unicodedata.normalize("NFKC", request.POST.get("name", "").strip())],
    refund_if=range(200, 400),
    lockout_ms=15 * 60_000,
    name="login",
    store=os.environ["REDIS_URL"],
    on_store_error="local",  # Keeps limiting in each worker if Redis is down.
)


@failures.django
def login(request: HttpRequest) -> HttpResponse:  # A real project calls django.contrib.auth.authenticate here.
    if request.POST.get("name") == "ada" and constant_time_compare(request.POST.get("password", ""), "correct horse"):
        return HttpResponse("hello")
    return HttpResponse("wrong name or password", status=401)


urlpatterns = [path("login", login)]
app = get_wsgi_application()
