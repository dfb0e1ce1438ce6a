"""Django's backend raises a configuration error wherever it could not limit a login. Its comment's calls avoid it.

An error of the database does not count as a failed login.
"""

import os
import subprocess
import sys

from guides import changed
from programs import in_comments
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

PROJECT = """
import django, pytest
from django.conf import settings
from django.core.management import call_command

settings.configure(
    AUTHENTICATION_BACKENDS=["lockout.LockoutBackend", "django.contrib.auth.backends.ModelBackend"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions"],
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
    SECRET_KEY="test",
)
django.setup()

from django.contrib.auth import authenticate, get_user, login
from django.contrib.auth.models import User
from django.db import OperationalError
from django.test import Client, RequestFactory

name, password = "ada", "correct horse"
"""

SIGN_UP = """
call_command("migrate", verbosity=0)
user = User.objects.create_user(name, password=password)
request = RequestFactory().post("/")
request.session = Client().session
with pytest.raises(ValueError, match="backend"):
    login(request, user)
CALL_LOGIN
assert get_user(request) == user
assert CALL_AUTHENTICATE == user

client = Client()
CALL_FORCE_LOGIN
request.session = client.session
assert get_user(request) == user
"""

# Until the migration, every query fails.
OUTAGE = """
request = RequestFactory().post("/")
for _ in range(25):
    with pytest.raises(OperationalError):
        authenticate(request, username=name, password=password)
call_command("migrate", verbosity=0)
user = User.objects.create_user(name, password=password)
assert authenticate(request, username=name, password=password) == user
"""


def run(program, directory):
    environment = os.environ | {"REDIS_URL": "memory://", "PYTHONPATH": str(ROOT / "examples/django-lockout")}
    subprocess.run([sys.executable, "-c", program], cwd=directory, env=environment, check=True)


def test_other_backends_and_a_missing_request_or_name_are_errors(tmp_path):
    run(PROGRAM, tmp_path)


def test_the_calls_in_its_comment_work_with_the_backend(tmp_path):
    backend = "django-lockout/lockout.py"
    [login], [authenticate] = in_comments(backend, "login("), in_comments(backend, "authenticate(")
    [force_login] = in_comments(backend, "client.force_login(")
    calls = {"CALL_LOGIN": login, "CALL_AUTHENTICATE": authenticate, "CALL_FORCE_LOGIN": force_login}
    run(PROJECT + changed(SIGN_UP, calls), tmp_path)


def test_retries_during_an_outage_of_the_database_lock_nobody_out(tmp_path):
    run(PROJECT + OUTAGE, tmp_path)
