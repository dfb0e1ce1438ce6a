"""An API whose limits come from a database table. Usage carries over when a customer's plan changes.

sqlite3 plans.db "CREATE TABLE plans (api_key, limits); INSERT INTO plans VALUES ('key-of-ada', 'sliding 50/day')"
DATABASE=plans.db REDIS_URL=redis://localhost gunicorn --workers 4 plans:app
curl -i -H 'x-api-key: key-of-ada' http://127.0.0.1:8000/items
"""

import os
import sqlite3
from contextlib import closing

from flask import Flask, Request, abort

import ratelimit
from ratelimit.web import RateLimit, by_header

# The policy string is part of the storage key: changing it resets the counters. All plans must use the same window.
# If the store fails, each process keeps limiting by itself. The default would allow every request.
api = ratelimit.shared("sliding 100/day", name="api", store=os.environ["REDIS_URL"], on_store_error="local")


def plan_of(request: Request) -> ratelimit.SharedLimiter:
    with closing(sqlite3.connect(os.environ["DATABASE"])) as database:
        query = "SELECT limits FROM plans WHERE api_key = ?"
        row = database.execute(query, [request.headers.get("x-api-key")]).fetchone()
    return api.with_limits(row[0]) if row else abort(401)


app = Flask(__name__)
RateLimit(plan_of, key=by_header("x-api-key")).init_app(app)


@app.get("/items")
def items() -> list[str]:
    return ["apple", "pear"]
