"""Flask-HTTPAuth with the guide's two calls. programs.py completes it."""

import flask
from flask_guide import begin_login, client_ip, is_valid, limits
from flask_httpauth import HTTPBasicAuth

app = flask.Flask(__name__)
limits.init_app(app)
auth = HTTPBasicAuth()


@auth.verify_password
def verify_password(name, password):
    # The page's first line.
    attempt = begin_login(client_ip(flask.request), name)
    if not is_valid(name, password):
        return None
    attempt.cancel()
    return name


@app.post("/login")
@auth.login_required
def log_in():
    return "welcome"
