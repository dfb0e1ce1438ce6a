"""Waits for a cluster to settle. After a stall of half a second, its leader steps down until it is elected again."""

import time


def assert_settles(read, expected):
    """Waits until a function returns the expected value."""
    end = time.monotonic() + 60
    while (found := read()) != expected:
        assert time.monotonic() < end, f"{found} is not {expected}"
        time.sleep(0.005)


def wait_for_peer(cluster):
    """Discovery has a fixed timeout. A process that stalls for that long decides alone until it finds its peer."""

    def follows_peer():
        status = cluster.status()
        return status.leader in status.connected

    assert_settles(follows_peer, True)
