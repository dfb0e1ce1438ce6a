"""An API with paid plans: a rate limit, a monthly quota and a usage endpoint. Usage carries over to a new plan.

sqlite3 plans.db < schema.sql
DATABASE=plans.db LIMITS=redis://localhost gunicorn --workers 4 plans:app
curl -i -H 'x-api-key: key-of-acme' http://127.0.0.1:8000/items
curl -H 'x-api-key: key-of-acme' http://127.0.0.1:8000/usage

LIMITS can also be a PostgreSQL URL, such as postgres://app@localhost/app.
"""

import os
import sqlite3
from contextlib import closing

from flask import Flask, abort, g, request

import ratelimit
from ratelimit.web import RateLimit

NAMES = ["minute", "month"]
CUSTOMER = "SELECT id, plan, per_minute, per_month FROM customers JOIN plans ON plan = name WHERE api_key = ?"

# The policy string is part of the storage key: changing it resets the counters. Plans replace only its limits.
api = ratelimit.shared("60/minute; 1000/month", name="api", store=os.environ["LIMITS"])
# Keyed by customer, so that a new API key does not reset the quota.
metered = RateLimit(lambda: g.limiter, key=lambda: g.customer, names=NAMES)
app = Flask(__name__)


@app.before_request
def authenticate() -> None:
    with closing(sqlite3.connect(os.environ["DATABASE"])) as database:
        row = database.execute(CUSTOMER, [request.headers.get("x-api-key")]).fetchone()
    g.customer, g.plan, per_minute, per_month = row or abort(401)
    g.limiter = api.with_limits(f"{per_minute}/minute; {per_month}/month")


@app.get("/items")
@metered.flask
def items() -> list[str]:
    return ["apple", "pear"]


@app.get("/usage")
def usage() -> dict[str, object]:
    """Takes no permits, so it still works when the quota is used up."""
    try:
        policies = g.limiter.usage(g.customer)
    except ConnectionError:
        abort(503)
    counts = {
        name: {"limit": item.limit, "used": item.used, "remaining": item.remaining, "reset_after": item.reset_after}
        for name, item in zip(NAMES, policies, strict=True)
    }
    return {"plan": g.plan, **counts}
