"""Holds the cases of limits over HTTP by theme; their place is their file's number."""

from over_http.cases import (
    accept,
    addresses,
    answers,
    calendars,
    clients,
    concurrency,
    forwarded,
    keys,
    names,
    pauses,
    refunds,
    terms,
)

THEMES = [addresses, clients, forwarded, keys, answers, accept, terms, refunds, names]
# Listed apart, because only the languages with paced clients replay them.
PAUSE_THEMES = [pauses]
# Listed apart, because their policies are strings.
CALENDAR_THEMES = [calendars]
# Listed apart, because not every language has concurrency limits.
CONCURRENCY_THEMES = [concurrency]
