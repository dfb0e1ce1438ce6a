from collections.abc import Iterator

from quotas.calendar_traffic import random_calendars
from quotas.case import World

NAME = "random-calendars"
PROBES = "A few random worlds with calendars and steps, for runners that cannot start the stream of them."


def cases() -> Iterator[World]:
    return (random_calendars(1, index) for index in range(8))
