"""Stands in for a library's login routes, which report a wrong password in three ways, and for its reset mail."""

from compare import compare
from fastapi import APIRouter, HTTPException, Request, Response
from fastapi.responses import RedirectResponse

auth_routes = APIRouter()


@auth_routes.post("/api", status_code=201)
def api(body: dict[str, str]) -> str:
    if not compare(body["password"]):
        raise HTTPException(401)
    return "welcome"


@auth_routes.post("/form")
def form(body: dict[str, str]) -> Response:
    return RedirectResponse("/welcome", 303) if compare(body["password"]) else Response("the form")


@auth_routes.post("/redirect")
def redirect(request: Request, body: dict[str, str]) -> Response:
    if not compare(body["password"]):
        return RedirectResponse("/form", 303)
    request.app.state.on_success(request)
    return RedirectResponse("/welcome", 303)


@auth_routes.api_route("/link", methods=["POST", "OPTIONS"])
def link(password: str) -> str:
    if not compare(password):
        raise HTTPException(401)
    return "welcome"


@auth_routes.post("/mail")
def mail() -> str:
    return "sent"
