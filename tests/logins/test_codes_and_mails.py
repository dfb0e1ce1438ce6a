"""The guide's limits for one-time codes and reset mails, which count by the user's ID alone."""

from guides import block, changed
from ports import free_port
from programs import GUIDE, inline
from ratelimit import check_all

MINUTE_MS = 60_000
ADA, GRACE = 42, 43
CODE = "314159"


def limiter(start, store="memory://"):
    """Returns a limiter in the guide's group, with the policy string that begins so."""
    names = {}
    exec(changed(block(GUIDE, "Limit failed logins", "python"), {"redis://localhost:6379": store}), names)
    [policy] = inline("Limit one-time codes and reset mails", start)
    return names["limits"].shared(policy, name="per-user")


def enter(codes, user_id, code):
    """The guide's two calls, around the comparison of a code."""
    attempt = check_all((codes, user_id))
    if attempt.refusal is not None:
        return "denied"
    if code != CODE:
        return "wrong"
    attempt.cancel()
    return "verified"


def test_a_user_gets_5_wrong_codes_in_10_minutes_and_20_a_day(clock):
    codes = limiter("sliding 5/10m")
    assert {enter(codes, ADA, CODE) for _ in range(25)} == {"verified"}
    for _ in range(4):
        assert [enter(codes, ADA, "0") for _ in range(6)] == ["wrong"] * 5 + ["denied"]
        assert (enter(codes, ADA, CODE), enter(codes, GRACE, CODE)) == ("denied", "verified")
        clock.advance(10 * MINUTE_MS)
    clock.advance((24 * 60 - 40) * MINUTE_MS - 1)
    assert enter(codes, ADA, CODE) == "denied"
    clock.advance(1)
    assert enter(codes, ADA, CODE) == "verified"


def test_a_user_gets_3_reset_mails_in_any_hour(clock):
    mails = limiter("sliding 3/")
    assert [mails.allow(ADA) for _ in range(4)] == [True] * 3 + [False]
    assert mails.allow(GRACE)
    clock.advance(60 * MINUTE_MS - 1)
    assert not mails.allow(ADA)
    clock.advance(1)
    assert [mails.allow(ADA) for _ in range(4)] == [True] * 3 + [False]


def test_both_limits_hold_while_the_store_is_down():
    down = f"redis://127.0.0.1:{free_port()}"
    codes, mails = limiter("sliding 5/10m", down), limiter("sliding 3/", down)
    assert [enter(codes, ADA, code) for code in [CODE] * 6 + ["0"] * 6] == ["verified"] * 6 + ["wrong"] * 5 + ["denied"]
    assert [mails.allow(ADA) for _ in range(4)] == [True] * 3 + [False]
