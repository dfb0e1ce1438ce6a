"""The functions of docs/guides/login.md, which the other Python examples in this directory import."""

import unicodedata

from fastapi import HTTPException

from ratelimit import AllDecisions, RateLimited, check_all
from ratelimit.web import Limits, by_ip

client_ip = by_ip()  # Behind a proxy, add the setting from "Proxies".
limits = Limits(key=client_ip, store="redis://localhost:6379")


def account_of(name: object) -> str:
    # Normalizing a huge name can take seconds.
    if not isinstance(name, str) or len(name) > 256:
        raise HTTPException(400)
    return unicodedata.normalize("NFKC", name).strip().lower()


def begin_login(address: str, name: object) -> AllDecisions:
    account = account_of(name)
    per_address = limits.shared("sliding 20/10m", name="login-address")
    per_account = limits.shared("sliding 5/10m", name="login-account")
    attempt = check_all((per_address, address), (per_account, (address, account)))
    if attempt.refusal is not None:
        raise RateLimited(attempt.refusal, address)
    return attempt


def is_valid(name: str, password: str) -> bool:
    return password == "correct horse"  # Your password check.
