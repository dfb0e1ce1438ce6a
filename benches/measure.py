"""Builds, measures, and writes the pages' tables and the chart: `measure.py [--build] [PART...]`.

BUILD=no uses what was built before. ROUNDS sets the number of rounds. All rounds, also the rejected ones, are in
target/bench/PART.tsv.
If RATELIMIT_BUILT names another folder, its native files are measured, and cargo does not build them.
"""

import os
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from typing import TextIO

import databases
import postgres
import recipes
import redis_server
import steps
from run import Run
from tools import ROOT, TARGET

import page
import versions

WORK = TARGET / "bench"
VARIABLES = {
    "BENCH": str(WORK),
    "BIN": str(TARGET / "python/bench/bin"),
    "RATELIMIT_BUILT": os.environ.get("RATELIMIT_BUILT", str(TARGET / "release")),
    "RATELIMIT_PREFIX": str(WORK / "prefix"),
    "CARGO_INCREMENTAL": "0",
}

PACKAGES = " ".join(f"--package ratelimit-{name}" for name in ("bench", "c", "node", "python"))
BUILDS = {
    **steps.BUILDS,
    # One build for all parts. With fewer packages the dependencies would get other features, and be compiled again.
    "build-native": recipes.build(
        f'[ "$RATELIMIT_BUILT" != "$CARGO_TARGET_DIR/release" ] || '
        f"cargo build --locked --release {PACKAGES} --features ratelimit-python/abi3",
        needs="cargo cc",
    ),
    "build-venv": recipes.build(recipes.venv("bench", "benches/requirements.txt"), needs="venv"),
    # Through a link, as older checkouts have it, npm would delete the tests' packages.
    "build-npm-peers": recipes.build(
        "[ ! -L benches/javascript/node_modules ] || rm benches/javascript/node_modules\n"
        + recipes.npm_ci("", "for-benchmarks", directory="benches/javascript"),
        needs="node",
    ),
    # Node.js looks for packages only in a program's directory and its parents.
    "build-npm-link": recipes.build(
        "ln -sfn ../node/test/node_modules benches/node_modules", "build-npm build-npm-peers"
    ),
    "build-database-clients": recipes.build(
        recipes.npm_ci("", "for-benchmarks", directory="benches/javascript/databases"), needs="node mariadbd"
    ),
    "build-go": recipes.build(
        # Go's cache does not notice another answer of pkg-config, but it notices these flags.
        """export CGO_CFLAGS="-O2 -I$RATELIMIT_PREFIX/include" PKG_CONFIG_PATH="$RATELIMIT_PREFIX/lib/pkgconfig"
        cd benches/go; go build -buildvcs=false -o "$BENCH/check-go" """,
        "build-c",
        "go pkg-config",
    ),
}


@dataclass(frozen=True)
class Part:
    """One table of a page."""

    programs: list[str]
    """Commands for bash that print results. Each run gets an empty $FOLDER, and the empty servers that it names:
    $REDIS_URL, $REDIS_SOCKET_URL, $POSTGRES_URL or $MARIADB_URL."""
    builds: str
    versions: str


RUST = '"$RATELIMIT_BUILT/ratelimit-bench"'
STORES = "node benches/javascript/stores.mjs"
MIDDLEWARE = "express-rate-limit @fastify/rate-limit hono-rate-limiter slowapi flask-limiter"
PARTS = {
    "traffic": Part(
        ["python benches/python/traffic.py", "node benches/javascript/traffic.mjs"],
        "build-wheel build-npm-link",
        "Python limits floodgate-rs Node.js rolling-rate-limiter fast-ratelimit",
    ),
    "memory": Part(
        [
            "python benches/python/check.py",
            "node benches/javascript/check.mjs",
            f"{RUST} speed",
            f"{RUST} memory",
            f"taskset -c 1 {RUST} http",
            'LD_LIBRARY_PATH="$RATELIMIT_PREFIX/lib" "$BENCH/check-go"',
            "python benches/start.py limiters",
        ],
        "build-wheel build-npm-link build-go",
        "Python limits floodgate-rs Node.js rate-limiter-flexible fast-ratelimit Rust governor tower_governor Go",
    ),
    "stress": Part(
        ["python benches/python/sliding.py", "node benches/javascript/sliding.mjs", f"{RUST} sliding"],
        "build-wheel build-npm-link",
        "Python limits floodgate-rs Node.js rolling-rate-limiter fast-ratelimit Rust",
    ),
    "with-redis": Part(
        ['python benches/with_redis.py "$REDIS_URL"'],
        "build-wheel build-npm-link",
        "Redis ioredis @fastify/rate-limit express-rate-limit hono-rate-limiter slowapi flask-limiter",
    ),
    "added": Part(
        [
            *(
                f"NODE_ENV=production node benches/javascript/added.mjs {name}"
                for name in ("Express", "Fastify", "Hono")
            ),
            "python benches/python/added.py",
        ],
        "build-wheel build-npm-link",
        MIDDLEWARE,
    ),
    "imports": Part(["python benches/start.py middleware"], "build-wheel build-npm-link", MIDDLEWARE),
    "large": Part(
        ["python benches/python/large.py", "node benches/javascript/large.mjs"],
        "build-wheel build-npm-link",
        MIDDLEWARE,
    ),
    "stores": Part(
        [f'{RUST} stores "$REDIS_URL" "$FOLDER"', 'python benches/python/in_redis.py "$REDIS_URL"'],
        "build-wheel",
        "Redis",
    ),
    "redis": Part([f'{STORES} redis-server "$REDIS_SOCKET_URL"'], "build-npm-link", "Redis ioredis redis-gcra"),
    "postgres": Part([f'{STORES} postgres "$POSTGRES_URL"'], "build-npm-link", "PostgreSQL pg"),
    "databases": Part(
        ['node benches/javascript/databases/main.mjs "$MARIADB_URL" "$FOLDER"'],
        "build-npm-link build-database-clients",
        "MariaDB mysql2 libsql",
    ),
    "concurrency": Part(
        ['node benches/javascript/concurrency.mjs "$REDIS_URL"'], "build-npm-link", "Redis redis-semaphore"
    ),
    "edge": Part(
        ["node benches/javascript/edge.mjs"],
        "build-npm-link build-runtimes",
        "esbuild miniflare hono-rate-limiter @upstash/ratelimit",
    ),
}


def build(parts: list[str]) -> dict[str, str]:
    """Returns the parts that could not be built, with the reason."""
    exports = "".join(f'export {name}="{value}"\n' for name, value in VARIABLES.items())
    run = Run({name: replace(step, script=exports + step.script) for name, step in BUILDS.items()}, WORK / "logs", 2)
    needs = {part: f"{PARTS[part].builds} build-venv" for part in parts}
    run.run(" ".join(needs.values()).split())
    return {part: reason for part in parts if (reason := run.obstacle(recipes.Step("", needs[part])))}


def run_program(program: str, log: TextIO, rows: str) -> str:
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm"))
        variables = {**os.environ, "FOLDER": folder, "ROWS": rows}
        if "$REDIS_" in program:
            path = f"{folder}/redis.sock"
            variables["REDIS_URL"] = stack.enter_context(redis_server.running("--unixsocket", path)).url
            variables["REDIS_SOCKET_URL"] = f"unix://{path}"
        if "$POSTGRES_URL" in program:
            variables["POSTGRES_URL"] = stack.enter_context(postgres.running()).url
        if "$MARIADB_URL" in program:
            variables["MARIADB_URL"] = f"mysql://root@127.0.0.1:{stack.enter_context(databases.mariadb())}"
        output = subprocess.check_output(["bash", "-ec", program], cwd=ROOT, env=variables, encoding="utf-8")
    log.write(output)
    return output


def measure(name: str) -> tuple[list[page.Row], str]:
    part, begun = PARTS[name], time.monotonic()
    print(f"\nbench-{name} ...", flush=True)
    caption = versions.caption(part.versions.split())
    with (WORK / f"{name}.tsv").open("w", encoding="utf-8") as log:
        rows = [row for program in part.programs for row in page.steady_rows(partial(run_program, program, log))]
    print(f"{page.table(rows)}\nbench-{name} took {time.monotonic() - begun:.0f} s", flush=True)
    return rows, caption


def main(arguments: list[str]) -> None:
    parts = [name for name in arguments if name != "--build"] or list(PARTS)
    if not PARTS.keys() >= set(parts):
        sys.exit(f"the parts are {parts}, must be some of: {', '.join(PARTS)}")
    WORK.mkdir(parents=True, exist_ok=True)
    failed = {} if os.environ.get("BUILD") == "no" else build(parts)
    if "--build" not in arguments:
        path = f"{VARIABLES['BIN']}:{recipes.environment()['PATH']}"
        os.environ.update(VARIABLES, PATH=path, PYTHONPATH=str(ROOT / "benches"))
        failed |= page.update(page.PAGES, [part for part in parts if part not in failed], measure)
        if subprocess.run(["python3", ROOT / "benches/chart.py", ROOT / "docs/performance.svg"]).returncode:
            failed["the chart"] = "see above"
    sys.exit("\n".join(f"FAILED, and left as it was: {part}: {reason}" for part, reason in failed.items()) or 0)


if __name__ == "__main__":
    main(sys.argv[1:])
