"""Mocks and subclasses of limiters."""

import gc
import pickle
import uuid
import weakref
from typing import Any
from unittest import mock

import pytest
from conftest import Redis

from ratelimit import Decision, Limiter, RateLimited, SharedLimiter, check_all, shared


@pytest.mark.parametrize("autospec", [None, True])
@pytest.mark.parametrize("on_class", [False, True])
@pytest.mark.parametrize("is_shared", [False, True])
def test_a_method_can_be_patched(is_shared: bool, on_class: bool, autospec: bool | None) -> None:
    limiter = shared("5/day", name=uuid.uuid4().hex, store="memory://") if is_shared else Limiter("5/day")
    limited, denial = limiter.limit()(abs), limiter.peek("ada", 6)
    with mock.patch.object(type(limiter) if on_class else limiter, "check", return_value=denial, autospec=autospec):
        assert limiter.check("ada") is denial
        with pytest.raises(RateLimited):
            limited(1)
        view = limiter.with_limits("9/day")
    assert (limited(1), limiter.check("ada").allowed, view.check("ada").allowed) == (1, True, True)


@pytest.mark.parametrize("on_class", [False, True])
def test_allow_of_a_shared_limiter_calls_a_patched_check(on_class: bool) -> None:
    limiter = shared("5/day", name=uuid.uuid4().hex, store="memory://")
    with mock.patch.object(SharedLimiter if on_class else limiter, "check", return_value=limiter.peek("ada", 6)):
        assert limiter.allow("ada") is False


def test_allow_of_a_shared_limiter_calls_an_overridden_check() -> None:
    class Grouped(SharedLimiter):
        def check(self, key: Any, cost: int = 1) -> Decision:
            return super().check(key.lower(), cost)

        def allow(self, key: Any, cost: int = 1) -> bool:
            return key == "admin" or super().allow(key, cost)

    limiter = Grouped("sliding 1/day", uuid.uuid4().hex, "memory://")
    assert [limiter.allow(key) for key in ("ada", "ADA", "admin")] == [True, False, True]


class Daily(Limiter):
    def __init__(self, permits: int, *, owner: object = None) -> None:
        self.permits = permits
        super().__init__(f"sliding {permits}/day", max_identities=7)


class Tenant(SharedLimiter):
    def __init__(self, tenant: str, where: Any) -> None:
        super().__init__("2/day", name=tenant, store=where)
        self.tenant = tenant


def test_a_subclass_passes_its_own_arguments_to_init() -> None:
    daily = Daily(permits=3)
    assert (daily.permits, daily.max_identities, daily.check("ada").remaining) == (3, 7, 2)
    assert check_all((daily, "ada", 2))
    assert (daily.allow("ada"), daily.with_limits("sliding 9/day").remaining("ada"), len(daily)) == (False, 6, 1)
    with pytest.raises(ValueError, match="policies"):
        Daily(-1)


def test_a_shared_subclass_takes_any_store_and_can_be_pickled(redis: Redis) -> None:
    assert not Tenant("acme", lambda *_: 3).allow("ada")
    tenant = Tenant(uuid.uuid4().hex, redis.url)
    again = pickle.loads(pickle.dumps(tenant))
    assert (type(again), again.tenant, again.name) == (Tenant, tenant.tenant, tenant.tenant)
    again.block("ada", seconds=3600)
    assert tenant.check("ada").blocked


def test_a_subclass_does_not_keep_its_arguments_alive() -> None:
    owner = mock.Mock()
    owner.limiter = Daily(1, owner=owner)
    gone = weakref.ref(owner)
    del owner
    gc.collect()
    assert gone() is None


def test_a_subclass_may_leave_the_arguments_to_new() -> None:
    class Mixin:
        def __init__(self, policies: str) -> None:
            self.text = policies

    class WithoutSuper(Limiter):
        def __init__(self, policies: str) -> None:
            self.first = self.policies[0]

    class WithNew(Limiter):
        def __new__(cls, policies: str) -> Any:
            return super().__new__(cls, policies.replace("week", "day"))

    class Mixed(Limiter, Mixin):
        def __init__(self, policies: str) -> None:
            super().__init__(policies)

    for limiter in (WithoutSuper("5/day"), WithNew("5/week"), Mixed("5/day")):
        assert limiter.policies == Limiter("5/day").policies
    assert Mixed("5/day").text == "5/day"


def test_a_subclass_can_use_common_private_names() -> None:
    class Breaker:
        _open = _attach = False

        def __init__(self, *args: Any, **options: Any) -> None:
            pass

    assert type("Local", (Breaker, Limiter), {})("5/day").allow("ada")
    assert type("Shared", (Breaker, SharedLimiter), {})("5/day", name="breaker", store="memory://").allow("ada")


def test_a_missing_or_second_call_of_init_is_an_error() -> None:
    class Forgetful(Limiter):
        def __init__(self) -> None:
            pass

    with pytest.raises(TypeError, match=r"policies is missing.*must call super\(\).__init__"):
        Forgetful().check("ada")
    with pytest.raises(TypeError, match="in use already"):
        Daily(1).__init__(2)


def test_the_native_check_of_a_shared_limiter_rejects_another_object() -> None:
    other: Any = object()
    with pytest.raises(TypeError, match="check"):
        SharedLimiter.check(other, "ada")


def test_no_positional_option_is_dropped(redis: Redis) -> None:
    values = ("sliding 1/day", uuid.uuid4().hex, redis.url, 60_000, "deny", 0, 10, 10)
    limiter = SharedLimiter(*values, 60_000)
    for key, each in [("ada", limiter), ("bob", pickle.loads(pickle.dumps(limiter)))]:
        assert [each.check(key).blocked for _ in range(3)][::2] == [False, True]
    assert not any(SharedLimiter(*values, None).check("eve").blocked for _ in range(3))
