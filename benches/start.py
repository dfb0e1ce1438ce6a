"""CPU time to import a library, create a limiter and check once, in a new process."""

import subprocess
from functools import partial

from rounds import Side, compare


def side(*command: str) -> Side:
    return lambda: float(subprocess.check_output(command, cwd="benches/javascript"))


def python(work: str) -> Side:
    return side("python", "-c", f"from time import process_time as now; began = now(); {work}; print(now() - began)")


def node(work: str) -> Side:
    program = f"""const began = process.cpuUsage(); {work};
        const {{ user, system }} = process.cpuUsage(began); console.log(String((user + system) / 1e6));"""
    return side("node", "--input-type=module", "--eval", program)


PAIRS = {
    ("Python, start-up", "limits"): (
        python("import ratelimit; ratelimit.Limiter('5/minute').check('a')"),
        python(
            "from limits import parse, storage, strategies;"
            "strategies.FixedWindowRateLimiter(storage.MemoryStorage()).hit(parse('5/minute'), 'a')"
        ),
    ),
    ("Node.js, start-up", "rate-limiter-flexible"): (
        node("new (await import('ratelimit-rs')).Limiter('5/minute').check('a')"),
        node(
            "const { RateLimiterMemory } = await import('rate-limiter-flexible');"
            "await new RateLimiterMemory({ points: 5, duration: 60 }).consume('a')"
        ),
    ),
}

for row in PAIRS:
    compare(*row, 2, partial(PAIRS.__getitem__, row))
