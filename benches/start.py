"""CPU time to import a library and use it once, in a new process: `start.py limiters | middleware`."""

import os
import subprocess
import sys

from rounds import Side, interleaved_rounds, is_wanted, report

TURNS = 3
# The turn that is not counted compiles Python's bytecode for the others, as pip does when it installs a package.
# Node.js would read extra certificates in a thread, whose time would be counted.
UNSET = {"PYTHONDONTWRITEBYTECODE", "NODE_COMPILE_CACHE", "NODE_EXTRA_CA_CERTS"}
VARIABLES = {name: value for name, value in os.environ.items() if name not in UNSET}
VARIABLES |= {"PYTHONPYCACHEPREFIX": os.environ["FOLDER"], "NODE_ENV": "production"}


def side(*command: str) -> Side:
    return lambda: float(subprocess.check_output(command, cwd="benches/javascript", env=VARIABLES))


def python(work: str) -> Side:
    return side("python", "-c", f"from time import process_time as now; began = now(); {work}; print(now() - began)")


def node(work: str) -> Side:
    program = f"""const began = process.cpuUsage(); {work};
        const {{ user, system }} = process.cpuUsage(began); console.log(String((user + system) / 1e6));"""
    return side("node", "--input-type=module", "--eval", program)


def first_request(program: list[str], framework: str) -> tuple[Side, Side]:
    return side(*program, framework, "ours"), side(*program, framework, "peer")


LIMITERS = {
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
NODE, PYTHON = ["node", "first-request.mjs"], ["python", "../python/first_request.py"]
MIDDLEWARE = {
    ("Express", "express-rate-limit"): first_request(NODE, "Express"),
    ("Fastify", "@fastify/rate-limit"): first_request(NODE, "Fastify"),
    ("Hono", "hono-rate-limiter"): first_request(NODE, "Hono"),
    ("FastAPI", "slowapi"): first_request(PYTHON, "FastAPI"),
    ("Flask", "Flask-Limiter"): first_request(PYTHON, "Flask"),
}

for row, sides in {"limiters": LIMITERS, "middleware": MIDDLEWARE}[sys.argv[1]].items():
    if is_wanted(*row):
        for seconds in interleaved_rounds(sides, TURNS):
            report(*row, "s", *seconds)
