"""A Flask application with a site-wide limit by IP address and a limit on failed logins.

Install this package (see Install in README.md of the project), then:

pip install flask
flask run

curl -i http://127.0.0.1:5000/
curl -i -X POST -d username=ada -d password=wrong http://127.0.0.1:5000/login
"""

import os
import unicodedata

from flask import Flask, abort, request

from ratelimit import AllDecisions, RateLimited, check_all
from ratelimit.web import Limits, by_ip

client_ip = by_ip()  # Behind a proxy, add the setting from docs/guides/proxies.md.
limits = Limits(key=client_ip, store=os.environ.get("REDIS_URL", "memory://"))

app = Flask(__name__)
limits.limit("300/minute", name="address").init_app(app)  # Also turns RateLimited into a 429.


@app.get("/")
def greet() -> str:
    """Has only the site-wide limit."""
    return "hello"


def begin_login(address: str, name: object) -> AllDecisions:
    """Counts an attempt as a failure, until the result is cancelled. Raises `RateLimited` after too many failures."""
    # Normalizing a huge name can take seconds.
    if not isinstance(name, str) or len(name) > 256:
        abort(400)
    account = unicodedata.normalize("NFKC", name).strip().lower()
    per_address = limits.shared("sliding 20/10m", name="login-address")
    per_account = limits.shared("sliding 5/10m", name="login-account")
    attempt = check_all((per_address, address), (per_account, (address, account)))
    if attempt.refusal is not None:
        raise RateLimited(attempt.refusal, address)
    return attempt


def is_valid(name: str, password: str) -> bool:
    """Stands in for your password check."""
    return password == "correct horse"


@app.post("/login")
def log_in() -> str:
    """Responds with 401 to a wrong password."""
    name, password = request.form["username"], request.form["password"]
    attempt = begin_login(client_ip(request), name)
    if not is_valid(name, password):
        abort(401)
    attempt.cancel()
    return "welcome"
