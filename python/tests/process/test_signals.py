"""The exception of a signal handler, such as `KeyboardInterrupt`, reaches the caller."""

import sys

import pytest
from interpreter import said

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="NOT RUN: needs `setitimer`")


@pytest.mark.parametrize(
    "call",
    [
        'shared("5/hour", name="api", store="memory://", deadline_ms=50, max_waiters=5)',
        'Limiter("5/hour", max_identities=5, max_waiters=5)',
        "repr(decisions)",
    ],
)
def test_a_signal_inside_a_call_is_not_replaced_by_another_error(call: str) -> None:
    # The delays spread the signals over the whole call. A swallowed exception is printed, or becomes another one.
    program = f"""
        import signal
        from ratelimit import Limiter, shared

        def interrupt(*_):
            raise KeyboardInterrupt

        decisions = Limiter("5/hour").check_many(["ada"])
        {call}
        # In Python 3.13, a `try` can miss a signal at the backward jump of a loop in the same frame.
        def call_until_the_signal():
            while signal.getitimer(signal.ITIMER_REAL)[0]:
                {call}

        signal.signal(signal.SIGALRM, interrupt)
        for step in range(2000):
            try:
                signal.setitimer(signal.ITIMER_REAL, (1 + step % 200) / 1e6)
                call_until_the_signal()
                signal.setitimer(signal.ITIMER_REAL, 0)
                signal.pthread_sigmask(signal.SIG_BLOCK, [])  # It runs pending handlers.
            except KeyboardInterrupt:
                pass
    """
    assert said(program) == ""
