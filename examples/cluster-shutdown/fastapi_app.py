"""Leaves the cluster when uvicorn stops a FastAPI or Starlette application. Uvicorn skips `atexit` after SIGTERM.

Passing `lifespan=` turns off your `on_event` handlers. If you have those, call `Cluster.leave_all()` at the end of your
last shutdown handler instead.

Uvicorn first waits for open responses. If yours can be long, set `--timeout-graceful-shutdown`, so that the process
leaves before it is killed.

Uvicorn's `--limit-max-requests` can stop all workers at once, which loses the counters. With that option on one
machine, use the file store.
"""

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

from fastapi import FastAPI

from ratelimit import Cluster


@asynccontextmanager
async def lifespan(_app: FastAPI) -> AsyncGenerator[None, None]:
    yield
    Cluster.leave_all()


app = FastAPI(lifespan=lifespan)
