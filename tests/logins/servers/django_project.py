"""A Django project with the settings from the docstring of examples/django-lockout, and the test's password check."""

import ast
import importlib.util
import os
import textwrap
from pathlib import Path

import django
from compare import compare
from django.apps import apps
from django.conf import settings
from django.contrib.auth.hashers import BasePasswordHasher
from django.core.management import call_command
from django.core.wsgi import get_wsgi_application


class Hasher(BasePasswordHasher):
    algorithm = "test"

    def encode(self, password, salt):
        compare(password)  # Django hashes the password of an unknown user too.
        return "test$"

    def verify(self, password, encoded):
        return compare(password)


documented = {
    "MIDDLEWARE": [
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
    ]
}
docstring = ast.get_docstring(ast.parse(Path(importlib.util.find_spec("lockout").origin).read_text("utf-8")))
exec(textwrap.dedent("\n".join(line for line in docstring.splitlines() if line.startswith("    "))), {}, documented)

database = Path(importlib.util.find_spec("middleware").origin).with_name(f"{os.getpid()}.sqlite")
options = {"timeout": 60, "init_command": "pragma synchronous = off"}
templates = {"registration/login.html": "the form", "admin/login.html": "the form"}
loaders = [("django.template.loaders.locmem.Loader", templates)]
settings.configure(
    **documented,
    ALLOWED_HOSTS=["127.0.0.1"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": database, "OPTIONS": options}},
    INSTALLED_APPS=[
        "django.contrib.admin",
        "django.contrib.auth",
        "django.contrib.contenttypes",
        "rest_framework.authtoken",
    ],
    LOGIN_REDIRECT_URL="/welcome",
    PASSWORD_HASHERS=[f"{__name__}.Hasher"],
    ROOT_URLCONF="django_urls",
    SECRET_KEY="test",
    SESSION_ENGINE="django.contrib.sessions.backends.signed_cookies",
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates", "OPTIONS": {"loaders": loaders}}],
)
django.setup()
call_command("migrate", verbosity=0, skip_checks=True)
for name in ("ada", "ADA", "eve"):
    user = apps.get_model("auth.User").objects.create(username=name, password="test$", is_staff=True)
    apps.get_model("authtoken.Token").objects.create(user=user, key=f"welcome-{name}")
app = get_wsgi_application()
