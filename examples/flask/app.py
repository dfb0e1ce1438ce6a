"""A Flask application with a site-wide limit by IP address and a limit on failed logins.

Install this package (see Install in README.md of the project), then:

pip install flask
flask run

curl -i http://127.0.0.1:5000/
curl -i -X POST -d name=ada -d password=wrong http://127.0.0.1:5000/login
"""

import os

from flask import Flask, abort, request

from ratelimit.web import Limits, by_ip

client_ip = by_ip()  # Behind a proxy, add the setting from docs/guides/proxies.md.
limits = Limits(key=client_ip, store=os.environ.get("REDIS_URL", "memory://"), on_store_error="local")

PASSWORDS = {"ada": "correct horse"}

app = Flask(__name__)
limits.limit("300/minute", name="address").init_app(app)

# Three failed logins per hour for each name and IP address. Successful logins are refunded.
failed_logins = limits.limit(
    "sliding 3/hour",
    key=[client_ip, lambda request: request.form.get("name")],
    refund_if=lambda status: status < 400,
    name="failed-logins",
)


@app.get("/")
def greet() -> str:
    """Has only the site-wide limit."""
    return "hello"


@app.post("/login")
@failed_logins.flask
def log_in() -> str:
    """Responds with 401 to a wrong password."""
    name = request.form["name"]
    if PASSWORDS.get(name) != request.form["password"]:
        abort(401)
    return f"welcome {name}"
