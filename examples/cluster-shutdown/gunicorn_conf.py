"""Makes gunicorn's master a member of the cluster. Add this to `gunicorn.conf.py`, unless you use `--preload`.

Gunicorn can stop all old workers before a new one has joined: on a HUP signal, or when they reach `max_requests`
together, which jitter does not rule out. The master then keeps their counters.
"""

from typing import Any

from ratelimit import Cluster


def on_starting(server: Any) -> None:
    # Pass the same peers and options as in the workers.
    server.cluster = Cluster.join([], listen="127.0.0.1:7946")
