"""Serves the Flask applications that programs.py has written, and a Django project."""

import logging
import os

import django_project
import flask
import flask_basic
import flask_example
import flask_guide
import no_framework
from werkzeug.middleware.dispatcher import DispatcherMiddleware
from werkzeug.serving import make_server

wrapper = flask.Flask("wrapper")


@wrapper.post("/login")
def log_in():
    request = flask.request
    return no_framework.log_in(request.remote_addr, request.json["username"], request.json["password"])


logging.getLogger("werkzeug").setLevel(logging.WARNING)
mounts = {
    "/guide": flask_guide.site,
    "/example": flask_example.app,
    "/httpauth": flask_basic.app,
    "/no-framework": wrapper,
}
app = DispatcherMiddleware(django_project.app, mounts)
server = make_server("127.0.0.1", int(os.environ["PORT"]), app, threaded=True)
print("listening on", server.port, flush=True)
server.serve_forever()
