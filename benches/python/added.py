"""CPU time that a middleware adds to an allowed and to a denied request, ours and the peer's."""

import gc
from functools import partial

from clients import Reply, measure
from minimal_apps import FRAMEWORKS, PEERS

from rounds import Side, interleaved_rounds, is_wanted, report

TURNS = 12
REQUESTS = [("/", f"198.51.100.{client}") for client in range(128)]
# The baseline, the limit, and the status of each measured response.
CASES = {"allowed": ("no limit", 1_000_000_000, 200), "denied": ("bare 429", 1, 429)}


def sides_of(framework: str, baseline: str, limit: int, status: int) -> list[Side]:
    sides: list[Side] = []
    for side in (baseline, "ours", "peer"):
        client, is_limited = FRAMEWORKS[framework](side, limit), side != baseline
        if is_limited:
            # Each client's first request is allowed, and uses up a limit of 1.
            measure(client, REQUESTS, Reply(200, has_limit_headers=True))
        sides.append(partial(measure, client, REQUESTS, Reply(status, is_limited)))
    # A full collection that visits the frameworks' objects would outweigh what a side adds in a round.
    gc.collect()
    gc.freeze()
    return sides


if __name__ == "__main__":
    for framework, peer in PEERS.items():
        for name, case in CASES.items():
            what = f"{framework}, {name}"
            if is_wanted(what, peer):
                for baseline, ours, theirs in interleaved_rounds(sides_of(framework, *case), TURNS):
                    report(what, peer, "s", ours - baseline, theirs - baseline)
