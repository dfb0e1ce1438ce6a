"""A group and a plan function validate their store at startup, and leave nothing in it."""

import sys

import pytest

from ratelimit.web import Limits, RateLimit

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="NOT RUN: the file store needs Linux")


def plan():
    return "5/day"


def configured_group(store, **options):
    Limits(store=store, **options).configure()


def plan_in_a_group(store, **options):
    limits = Limits()
    limits.limit(plan, name="plans", **options)
    limits.configure(store=store)


def plan_alone(store, **options):
    RateLimit(plan, name="plans", store=store, **options)


each_start = pytest.mark.parametrize("start", [configured_group, plan_in_a_group, plan_alone])


@each_start
def test_no_file_is_created(start, tmp_path):
    start(f" FILE://{tmp_path}/limits")
    assert list((tmp_path / "limits").iterdir()) == []


@each_start
def test_an_unusable_directory_or_option_fails_at_startup(start, tmp_path):
    (tmp_path / "file").touch(0o700)
    with pytest.raises(NotADirectoryError):
        start(f"file://{tmp_path}/file")
    with pytest.raises(FileNotFoundError):
        start(f"file://{tmp_path}/no/parent")
    # Not even root may write there.
    with pytest.raises(OSError, match="/proc/sys"):
        start("file:///proc/sys")
    with pytest.raises(ValueError, match="whole path"):
        start("file://limits")
    with pytest.raises(ValueError, match="lcoal"):
        start(f"file://{tmp_path}", on_store_error="lcoal")
