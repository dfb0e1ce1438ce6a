"""Allows three failed logins per hour for each account, and thirty attempts per minute for each IP address.

    python login.py

A successful login is refunded, so only failures count.
"""

from ratelimit import Limiter

BY_ADDRESS = Limiter("30/minute")
FAILURES = Limiter("sliding 3/hour", max_identities=200_000)
PASSWORDS = {"ada": "correct horse"}


def log_in(address: str, account: str, password: str) -> str:
    """Handles a login attempt as a server would."""
    if not BY_ADDRESS.allow(address):
        return "429, too many requests from here"
    attempt = FAILURES.check(account)
    if not attempt:
        return f"429, {account} is locked for another {attempt.retry_after:.0f} s"
    if PASSWORDS.get(account) != password:
        return f"401, {attempt.remaining} tries left"
    FAILURES.refund(account, attempt)
    return "200, hello"


def main() -> None:
    """Logs in with the correct password, then tries to guess it."""
    print(log_in("203.0.113.7", "ada", "correct horse"))
    for guess in ("battery", "staple", "horse", "correct horse"):
        print(log_in("198.51.100.9", "ada", guess))


if __name__ == "__main__":
    main()
