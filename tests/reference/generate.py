#!/usr/bin/env python3
"""Writes the vectors: tests/vectors/*.json, their index, and the swap store's fixture.

    generate.py                      write them
    generate.py --check              compare them with what is there, and name the first stale file
    generate.py --worlds SEED COUNT  stream random worlds as JSON lines, with their counts as the last line
    generate.py --waiting SEED COUNT  the same for worlds with calls that wait, without counts
    generate.py --quotas SEED COUNT  the same for worlds with views, charges, blocks and check_all
    generate.py --calendars SEED COUNT  the same as --quotas, with calendars, steps and usage
    generate.py --buckets SEED COUNT  the same as --quotas, with views of token buckets and usage
    generate.py --amendments SEED COUNT  the same as --quotas, with late charges and their refunds
    generate.py --leases SEED COUNT  the same for leases with IDs

The types in tests/testkit describe the format. Needs Python 3.10 or newer and nothing else.
"""

import functools
import json
import pathlib
import sys

import coverage
import leases.cases
import swap_format
import world_stream
from case import Disagreement
from cases import BUCKET_THEMES, SAVED_THEMES, STRING_THEMES, THEMES, WAITING_THEMES
from leases.traffic import random_leases
from over_http.cases import CALENDAR_THEMES, CONCURRENCY_THEMES, PAUSE_THEMES
from over_http.cases import THEMES as HTTP_THEMES
from quotas.amend_traffic import random_amendments
from quotas.bucket_traffic import random_buckets
from quotas.calendar_traffic import random_calendars
from quotas.cases import THEMES as QUOTA_THEMES
from quotas.cases import amendments
from quotas.traffic import random_quotas
from random_waiting import random_waiting
from vector_file import VectorFile, compact

TESTS = pathlib.Path(__file__).resolve().parent.parent
VECTORS = TESTS / "vectors"
COMMAND = "python3 tests/reference/generate.py"
STREAMS = {
    "--waiting": functools.partial(random_waiting, jumps=True),
    "--quotas": random_quotas,
    "--calendars": random_calendars,
    "--buckets": random_buckets,
    "--amendments": random_amendments,
    "--leases": random_leases,
}


def outputs():
    """Maps each file to its text, after checking the required cases."""
    files = [VectorFile(number, theme) for number, theme in enumerate(THEMES, 1)]
    saved = [VectorFile(number, theme, "saved-") for number, theme in enumerate(SAVED_THEMES, 1)]
    over_http = [VectorFile(number, theme, "http-") for number, theme in enumerate(HTTP_THEMES, 1)]
    pauses = [VectorFile(number, theme, "pause-") for number, theme in enumerate(PAUSE_THEMES, 1)]
    waiting = [VectorFile(number, theme, "waiting-") for number, theme in enumerate(WAITING_THEMES, 1)]
    quota = [VectorFile(number, theme, "quota-") for number, theme in enumerate(QUOTA_THEMES, 1)]
    strings = [VectorFile(number, theme, "string-") for number, theme in enumerate(STRING_THEMES, 1)]
    calendar_http = [VectorFile(number, theme, "calendar-http-") for number, theme in enumerate(CALENDAR_THEMES, 1)]
    places = [VectorFile(number, theme, "concurrency-http-") for number, theme in enumerate(CONCURRENCY_THEMES, 1)]
    lease = [VectorFile(1, leases.cases, "lease-")]
    buckets = [VectorFile(number, theme, "bucket-") for number, theme in enumerate(BUCKET_THEMES, 1)]
    every = files + saved + waiting + quota + over_http + pauses + strings + calendar_http + places + lease + buckets
    amend = [VectorFile(1, amendments, "amend-")]
    every += amend
    short = coverage.shortfalls(every)
    if short:
        sys.exit("the vectors fall short:\n  " + "\n  ".join(short))
    texts = {VECTORS / file.file: file.text() for file in every}
    index = coverage.index(
        files, saved, waiting, quota, over_http, pauses, strings, calendar_http, places, lease, buckets, amend
    )
    texts[VECTORS / "index.json"] = json.dumps(index, indent=1) + "\n"
    texts[TESTS / "data" / "swap-format.json"] = swap_format.fixture()
    return texts


def write(texts):
    VECTORS.mkdir(exist_ok=True)
    for path in VECTORS.glob("*.json"):
        if path not in texts:
            path.unlink()
    for path, text in texts.items():
        path.write_text(text, encoding="utf-8", newline="\n")
    print(f"{len(texts)} files written")


def check(texts):
    """Exits with the names of the files that are not what this program writes."""
    stale = [path for path, text in texts.items() if not path.exists() or path.read_bytes() != text.encode("utf-8")]
    stale += [path for path in VECTORS.glob("*.json") if path not in texts]
    if stale:
        names = "\n  ".join(str(path.relative_to(TESTS.parent)) for path in stale)
        sys.exit(f"stale, run `{COMMAND}`:\n  {names}")
    print(f"{len(texts)} files are as the model says")


def main(arguments):
    if arguments[:1] == ["--worlds"] and len(arguments) == 3 and all(number.isdigit() for number in arguments[1:]):
        seed, count = map(int, arguments[1:])
        return world_stream.stream(seed, max(1, count))
    if len(arguments) == 3 and arguments[0] in STREAMS and all(number.isdigit() for number in arguments[1:]):
        seed, count = map(int, arguments[1:])
        for index in range(count):
            print(compact(STREAMS[arguments[0]](seed, index).as_data()))
        return 0
    if arguments not in ([], ["--check"]):
        sys.exit(__doc__.strip())
    try:
        texts = outputs()
    except Disagreement as disagreement:
        sys.exit(f"a case and the model disagree: {disagreement}")
    check(texts) if arguments else write(texts)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
