"""Lets parallel logins with the right password pass in turn. Call `is_valid_in_turn` from your route.

An attempt counts as a failure until it is refunded. Without a queue, only five of ten right passwords at once pass,
and the others start the lockout if there is one. After four failures, a double-click is enough for that.

A client gets one password check at a time, so give busy API clients tokens instead. The queue is per account: more
than 20 logins in flight from one address are still denied.

In sync code, each waiting login holds a thread. In an async route, write `async with queue.hold`, because a plain
`with` blocks the event loop while it waits, which freezes the server.
"""

from attempts import account_of, begin_login, is_valid, limits


def is_valid_in_turn(address: str, name: str, password: str) -> bool:
    """Returns whether the password is right. Raises `RateLimited` over a limit, or after 10 seconds in the queue."""
    queue = limits.concurrency(1, name="login-queue")
    with queue.hold((address, account_of(name)), timeout=10):
        attempt = begin_login(address, name)
        if not is_valid(name, password):
            return False
        attempt.cancel()
        return True
