"""Compares applications and calls under other rate limiters with their translations by the migration guide."""

import argparse
import gc
import importlib
import logging
import sys
from concurrent.futures import ProcessPoolExecutor

import bursts
import generate
import porting
from compare import compare, shrink
from description import show

PEERS = {
    "flask-limiter": ("flask_sites", generate.for_flask_limiter),
    "slowapi": ("fastapi_sites", generate.for_slowapi),
    "django-ratelimit": ("django_sites", generate.for_django_ratelimit),
}
PORTS = {"flask-limiter": "flask_ports", "slowapi": "fastapi_ports", "django-ratelimit": "django_ports"}
ROW_PEERS = ["rest-framework", "limits", "pyrate-limiter"]
"""The libraries in rows.py, which have no generated applications."""
BATCH = 10
"""The seeds per process. The frameworks' caches keep earlier applications alive, which slows later ones down."""
MAX_SHRUNK = 3
"""Shrinking is slow, so a peer's later failures get one line each."""


def run_batch(peer: str, seeds: range, earlier_failures: int) -> int:
    """Prints the failures, and returns their number."""
    logging.disable()  # The frameworks and the peers log each denial and each error.
    module, generate_application = PEERS[peer]
    sites = importlib.import_module(module)
    failed = 0
    for seed in seeds:
        app = generate_application(generate.Dice(seed))
        difference = compare(sites, app)
        if difference is None:
            continue
        failed += 1
        print(f"FAILED {peer}, seed {seed}: {difference.kind}", flush=True)
        if earlier_failures + failed <= MAX_SHRUNK:
            app, difference = shrink(sites, app, difference)
            print(f"  {show(app)}\n  {difference.details}")
            print(f"  repeat: {sys.executable} {sys.argv[0]} --first {seed} --seeds 1 {peer}", flush=True)
    return failed


def count_failures(peer: str, seeds: range) -> int:
    # Forked processes inherit the imports, and need not collect their objects.
    importlib.import_module(PEERS[peer][0])
    gc.freeze()
    failed = 0
    for start in range(0, len(seeds), BATCH):
        with ProcessPoolExecutor(1) as process:
            failed += process.submit(run_batch, peer, seeds[start : start + BATCH], failed).result()
    print(f"{peer}: {len(seeds) - failed} of {len(seeds)} applications agree", flush=True)
    return failed


def run_ports(peer: str) -> tuple[int, int]:
    """Returns the numbers of the guide's ports for a peer, and of those that fail."""
    logging.disable()
    applications = importlib.import_module(PORTS[peer]).PORTS
    return len(applications), porting.count_failures(peer, applications)


def run_rows(peer: str) -> tuple[int, int]:
    """Returns the numbers of the guide's rows for a peer, and of those that fail."""
    logging.disable()
    rows = importlib.import_module("rows").ROWS[peer]
    return len(rows), bursts.count_failures(peer, rows)


def main() -> int:
    known = [*PEERS, *ROW_PEERS]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("peers", nargs="*", metavar="PEER", help=f"{', '.join(known)} (default: all)")
    parser.add_argument("--seeds", type=int, default=50, metavar="N", help="seeds per peer (default: %(default)s)")
    parser.add_argument("--first", type=int, default=0, metavar="N", help="the first seed (default: %(default)s)")
    arguments = parser.parse_args()
    peers = arguments.peers or known
    for peer in peers:
        if peer not in known:
            parser.error(f"PEER is {peer!r}, must be one of {', '.join(known)}")
    if arguments.seeds < 1:
        parser.error(f"--seeds is {arguments.seeds}, must be at least 1")

    seeds = range(arguments.first, arguments.first + arguments.seeds)
    generated = [peer for peer in peers if peer in PEERS]
    total = len(generated) * len(seeds)
    failed = sum(count_failures(peer, seeds) for peer in generated)
    for peer in peers:
        run = run_ports if peer in PORTS else run_rows
        with ProcessPoolExecutor(1) as process:
            count, failures = process.submit(run, peer).result()
        total += count
        failed += failures
    print(f"{total - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
