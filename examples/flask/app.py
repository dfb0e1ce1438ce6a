"""A Flask application with a site-wide limit by IP address and a limit on failed logins.

Install this package (see Install in README.md of the project), then:

pip install flask
flask run

curl -i http://127.0.0.1:5000/
curl -i -X POST -d name=ada -d password=wrong http://127.0.0.1:5000/login
"""

from flask import Flask, abort, request

from ratelimit.web import RateLimit, by_ip

PASSWORDS = {"ada": "correct horse"}

app = Flask(__name__)
RateLimit("300/minute", name="address").init_app(app)

# Three failed logins per hour for each name and IP address. Successful logins are refunded.
failed_logins = RateLimit(
    "sliding 3/hour",
    key=[by_ip, lambda request: request.form.get("name")],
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
