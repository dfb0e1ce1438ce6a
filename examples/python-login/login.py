"""Limits failed logins without a web framework: in 10 minutes, 20 for each IP address and 5 for each account there.

    python login.py

A successful login is refunded, so only failures count.
"""

import os
import unicodedata

from ratelimit import check_all, shared

STORE = os.environ.get("REDIS_URL", "memory://")
per_address = shared("sliding 20/10m", name="login-address", store=STORE)
per_account = shared("sliding 5/10m", name="login-account", store=STORE)


def is_valid(name: str, password: str) -> bool:
    """Stands in for your password check."""
    return password == "correct horse"


def log_in(address: str, name: object, password: str) -> str:
    """Handles a login attempt as a server would."""
    # Normalizing a huge name can take seconds.
    if not isinstance(name, str) or len(name) > 256:
        return "invalid name"
    account = unicodedata.normalize("NFKC", name).strip().lower()
    attempt = check_all((per_address, address), (per_account, (address, account)))
    if attempt.refusal is not None:
        return f"try again in {attempt.refusal.retry_after:.0f} s"
    if not is_valid(name, password):
        return "wrong name or password"
    attempt.cancel()
    return "welcome"


def main() -> None:
    """Guesses a password until even the right one is denied. Its owner still logs in from another address."""
    for guess in ("123456", "password", "qwerty", "battery", "staple", "correct horse"):
        print(log_in("198.51.100.9", "ada", guess))
    print(log_in("203.0.113.7", "ada", "correct horse"))


if __name__ == "__main__":
    main()
