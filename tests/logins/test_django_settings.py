"""Django's backend raises a configuration error wherever it could not limit a login."""

import os
import subprocess
import sys

from tools import ROOT

PROGRAM = """
import django, pytest
from django.conf import settings

settings.configure(INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"])
django.setup()

from django.contrib.auth import authenticate
from django.core.exceptions import ImproperlyConfigured
from django.http import HttpRequest

ours, model = "lockout.LockoutBackend", "django.contrib.auth.backends.ModelBackend"
other = "django.contrib.auth.backends.AllowAllUsersModelBackend"
for settings.AUTHENTICATION_BACKENDS in ([model, ours], [ours, other], [ours, model, other], [ours]):
    with pytest.raises(ImproperlyConfigured, match="AUTHENTICATION_BACKENDS must be"):
        authenticate(HttpRequest(), username="ada", password="guess")

settings.AUTHENTICATION_BACKENDS = (ours, model)
with pytest.raises(ImproperlyConfigured, match="needs the client's address"):
    authenticate(username="ada", password="guess")
with pytest.raises(ImproperlyConfigured, match="needs a user name"):
    authenticate(HttpRequest(), email="ada@example.com", password="guess")
"""


def test_other_backends_and_a_missing_request_or_name_are_errors(tmp_path):
    environment = os.environ | {"REDIS_URL": "memory://", "PYTHONPATH": str(ROOT / "examples/django-lockout")}
    subprocess.run([sys.executable, "-c", PROGRAM], cwd=tmp_path, env=environment, check=True)
