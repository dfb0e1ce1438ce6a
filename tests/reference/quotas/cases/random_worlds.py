from collections.abc import Iterator

from quotas.case import World
from quotas.traffic import random_quotas

NAME = "random-worlds"
PROBES = "A few random worlds, for runners that cannot start the stream of them."


def cases() -> Iterator[World]:
    return (random_quotas(1, index) for index in range(24))
