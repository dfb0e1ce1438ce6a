"""Limits the failed logins of an account across all addresses.

An attacker with one IPv6 /56 has 256 client addresses, and so 1,280 guesses at one account every 10 minutes. This
check allows an account 100 failures an hour, the most that OWASP's ASVS 4 accepts: 50 from the address of its last
login, and 50 from all others together.

`is_valid_for_user` takes and refunds all permits itself, so your route or queue calls only that function.

Save the address after each complete login, including any second factor. Take it from `client_ip`, because a raw IPv6
address never equals the /64 that it returns.

An attacker can keep the owner out at every new address for as long as the attack lasts. To let a verified owner in,
as after a password reset, save their new address. Never reset `login-user` after a login: it holds the attackers'
guesses too.
"""

from attempts import account_of, begin_login, is_valid, limits

from ratelimit import RateLimited, check_all

LAST_ADDRESSES = {42: "203.0.113.9"}  # Stands in for a column of your users.


def find_user_id(name: str) -> int | None:
    return {"ada": 42}.get(account_of(name))  # Your password check's own lookup.


def user_key(address: str, name: str) -> tuple[str, str]:
    user_id = find_user_id(name)
    # Unknown names count too, or a 429 would reveal that an account exists.
    if user_id is None:
        return account_of(name), "unknown"  # With a case-sensitive lookup, use name.
    return str(user_id), "last" if address == LAST_ADDRESSES.get(user_id) else "other"


def is_valid_for_user(address: str, name: str, password: str) -> bool:
    attempt = begin_login(address, name)
    per_user = limits.shared("sliding 50/hour", name="login-user")
    guess = check_all((per_user, user_key(address, name)))
    if guess.refusal is not None:
        attempt.cancel()  # A denied retry must not count against the address.
        raise RateLimited(guess.refusal, address)
    if not is_valid(name, password):
        return False
    attempt.cancel()
    guess.cancel()
    return True
