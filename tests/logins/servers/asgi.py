"""Serves the variants of the guide's FastAPI application, which programs.py has written."""

import importlib
import os
import socket

import escalation
import uvicorn
from fastapi import FastAPI, HTTPException, Request

NAMES = ["plain", "account_wide", "in_async_route", "lockout", "middleware", "refund0", "refund1"]
NAMES += ["all_methods", "two_limits"]
pages = {name: importlib.import_module(name) for name in NAMES}


def add_route(page, path, is_valid):
    @page.app.post(path)
    def log_in(request: Request, credentials: page.Credentials) -> str:
        if not is_valid(page.client_ip(request), credentials.username, credentials.password):
            raise HTTPException(401)
        return "welcome"


def add_async_route(page, path, is_valid):
    @page.app.post(path)
    async def log_in(request: Request, credentials: page.Credentials) -> str:
        if not await is_valid(page.client_ip(request), credentials.username, credentials.password):
            raise HTTPException(401)
        return "welcome"


def check_and_save_address(address, name, password):
    page = pages["account_wide"]
    is_valid = page.is_valid_for_user(address, name, password)
    if is_valid:
        page.LAST_ADDRESSES[page.find_user_id(name)] = address
    return is_valid


add_route(pages["plain"], "/escalating", escalation.is_valid_with_penalty)
add_route(pages["account_wide"], "/user", check_and_save_address)
add_route(pages["lockout"], "/queued", pages["lockout"].is_valid_in_turn)
add_async_route(pages["in_async_route"], "/queued", pages["in_async_route"].is_valid_in_turn)
pages["middleware"].app.state.on_success = pages["middleware"].attempts.refund

app = FastAPI()
for name, page in pages.items():
    app.mount(f"/{name}", page.app)

listener = socket.create_server(("127.0.0.1", int(os.environ["PORT"])), backlog=128)
print("listening on", listener.getsockname(), flush=True)
uvicorn.Server(uvicorn.Config(app, log_level="warning")).run([listener])
