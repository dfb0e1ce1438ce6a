"""Builds, runs the benchmarks, and writes docs/performance.md and its chart: `measure.py [--build] [PART...]`.

BUILD=no uses what was built before. ROUNDS sets the number of rounds. Each round is in target/bench/PART.tsv.
If RATELIMIT_BUILT names another folder, its native files are measured, and cargo does not build them.
"""

import os
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace

import steps
from run import Run
from tools import ROOT, TARGET

import page
import versions

PAGE = ROOT / "docs/performance.md"
WORK = TARGET / "bench"
VARIABLES = {
    "BENCH": str(WORK),
    "BIN": str(TARGET / "python/bench/bin"),
    "RATELIMIT_BUILT": os.environ.get("RATELIMIT_BUILT", str(TARGET / "release")),
    "RATELIMIT_PREFIX": str(WORK / "prefix"),
    "CARGO_INCREMENTAL": "0",
}

PACKAGES = " ".join(f"--package ratelimit-{name}" for name in ("bench", "c", "cli", "node", "python"))
BUILDS = {
    **steps.BUILDS,
    # One build for all parts. With fewer packages the dependencies would get other features, and be compiled again.
    "build-native": steps.build(
        f'[ "$RATELIMIT_BUILT" != "$CARGO_TARGET_DIR/release" ] || '
        f"cargo build --locked --release {PACKAGES} --features ratelimit-python/abi3",
        needs="cargo cc",
    ),
    "build-venv": steps.build(steps.venv("bench", "benches/requirements.txt"), needs="venv"),
    "build-languages": steps.build("benches/languages/build.sh", "build-c", "go pkg-config javac"),
    "build-log": steps.build('"$PYTHON" tests/data/generate_log.py --lines 1000000 --output "$BENCH/million.log"'),
}


@dataclass(frozen=True)
class Part:
    """One table of the page."""

    script: str
    """Lines for bash that print results. $FOLDER is an empty folder, and $REDIS_URL an empty server."""
    builds: str
    versions: str


RUST = '"$RATELIMIT_BUILT/ratelimit-bench"'
PARTS = {
    "rust": Part(f"for each in speed threads sweeps memory; do {RUST} $each; done", "build-native", "Rust governor"),
    "http": Part(f"taskset -c 1 {RUST} http", "build-native", "Rust axum tower_governor"),
    "python": Part(
        'python benches/python/check.py; python benches/python/tasks.py "$REDIS_URL"',
        "build-wheel",
        "Python Redis token-bucket limits aiolimiter",
    ),
    "python-web": Part("python benches/python/web.py", "build-wheel", "Python fastapi slowapi flask flask-limiter"),
    "node": Part(
        'cd node/test; node bench.mjs; node bench-tasks.mjs "$REDIS_URL"; node bench-size.mjs',
        "build-npm",
        "Node.js Redis hono-rate-limiter rate-limiter-flexible ioredis limiter",
    ),
    "node-web": Part(
        "node node/test/bench-web.mjs; node node/test/bench-apps.mjs",
        "build-npm",
        "Node.js express express-rate-limit fastify @fastify/rate-limit hono",
    ),
    "shared": Part(f'{RUST} stores "$REDIS_URL" "$FOLDER"', "build-native", "Rust Redis"),
    "c": Part(
        'python benches/languages/compare.py "$FOLDER"', "build-languages", "Go golang.org/x/time Java LuaJIT PHP Ruby"
    ),
    "replay": Part('python benches/replay.py "$BENCH/million.log"', "build-native build-log", "Rust mawk"),
}


def build(parts: list[str]) -> dict[str, str]:
    """Returns the parts that could not be built, with the reason."""
    exports = "".join(f'export {name}="{value}"\n' for name, value in VARIABLES.items())
    run = Run({name: replace(step, script=exports + step.script) for name, step in BUILDS.items()}, WORK / "logs", 2)
    needs = {part: f"{PARTS[part].builds} build-venv" for part in parts}
    run.run(" ".join(needs.values()).split())
    return {part: reason for part in parts if (reason := run.obstacle(steps.Step("", needs[part])))}


@contextmanager
def places(script: str) -> Iterator[dict[str, str]]:
    """Yields the variables for a folder, and for a Redis server if the script uses one."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        if "$REDIS_URL" not in script:
            yield {"FOLDER": folder}
            return
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
        with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as server:
            try:
                if not any("Ready to accept" in line for line in server.stdout or []):
                    raise OSError("redis-server did not start")
                yield {"FOLDER": folder, "REDIS_URL": f"redis://127.0.0.1:{port}"}
            finally:
                server.kill()


def measure(name: str) -> tuple[str, str]:
    part, begun, results = PARTS[name], time.monotonic(), WORK / f"{name}.tsv"
    print(f"\nbench-{name} ...", flush=True)
    caption = versions.caption(part.versions.split())
    with places(part.script) as variables, results.open("w") as file:
        subprocess.run(["bash", "-ec", part.script], cwd=ROOT, env=os.environ | variables, stdout=file, check=True)
    output = results.read_text(encoding="utf-8")
    print(f"{page.table(output)}\nbench-{name} took {time.monotonic() - begun:.0f} s", flush=True)
    return output, caption


def main(arguments: list[str]) -> None:
    parts = [name for name in arguments if name != "--build"] or list(PARTS)
    if not PARTS.keys() >= set(parts):
        sys.exit(f"the parts are {parts}, must be some of: {', '.join(PARTS)}")
    WORK.mkdir(parents=True, exist_ok=True)
    failed = {} if os.environ.get("BUILD") == "no" else build(parts)
    if "--build" not in arguments:
        path = f"{VARIABLES['BIN']}:{steps.environment()['PATH']}"
        os.environ.update(VARIABLES, PATH=path, PYTHONPATH=str(ROOT / "benches"))
        failed |= page.update(PAGE, [part for part in parts if part not in failed], measure)
        if subprocess.run(["python3", ROOT / "benches/chart.py", PAGE, PAGE.with_suffix(".svg")]).returncode:
            failed["the chart"] = "see above"
    sys.exit("\n".join(f"FAILED, and left as it was: {part}: {reason}" for part, reason in failed.items()) or 0)


if __name__ == "__main__":
    main(sys.argv[1:])
