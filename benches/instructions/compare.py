"""Counts the instructions per call in the checkout and in a commit, and fails above 3 % more: `compare.py COMMIT`.

A workload uses only released APIs, because it runs against both. Its last argument is a number of calls. It makes two
rounds of them, and only the second is counted. It ends each round with `getppid`, or with `ECHO` in Redis, at which
callgrind writes its count. It fails unless the store has allowed every call.

The profiles stay in target/instructions, for `callgrind_annotate --threshold=100`.
"""

import fcntl
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import builds
import recipes
from builds import HERE, WORK
from run import Run
from tools import ROOT, TARGET

MAX_RATIO = 1.03
START_LIMIT_S = 120
PYTHON = str(TARGET / "python/instructions/bin/python")
TOOLS = recipes.build(
    recipes.venv("instructions", "benches/instructions/requirements.txt"), needs="cargo cc venv valgrind redis-server"
)


def callgrind(profile: Path, marker: str) -> list[str]:
    """Returns a command that writes PROFILE.1, PROFILE.2 and so on, whenever the function `marker` is called."""
    return ["valgrind", "--quiet", "--tool=callgrind", f"--callgrind-out-file={profile}", f"--dump-before={marker}"]


def environment(build: Path, preload: str = "fixed_seed.so") -> dict[str, str]:
    return {
        "PATH": recipes.environment()["PATH"],
        "LD_LIBRARY_PATH": str(build),
        "LD_PRELOAD": preload,
        "PYTHONPATH": str(build),
        "PYTHONHASHSEED": "0",
    }


def in_process(command: list[str], build: Path, profile: Path) -> None:
    """Profiles a program, with all its threads."""
    # Python's first run compiles its modules, which leaves another heap than loading them.
    subprocess.run(command, cwd=build, env=environment(build), check=True)
    subprocess.run([*callgrind(profile, "getppid"), *command], cwd=build, env=environment(build), check=True)


def in_redis(arguments: list[str], build: Path, profile: Path) -> None:
    """Profiles how a new server reads and executes commands. That leaves out its timers, which depend on the load."""
    with tempfile.TemporaryDirectory() as directory:
        socket = Path(directory, "redis.sock")
        command = [*callgrind(profile, "echoCommand"), "--toggle-collect=readQueryFromClient", "redis-server"]
        command += ["--port", "0", "--unixsocket", str(socket), "--save", "", "--logfile", str(build / "redis.log")]
        # No work may depend on how long a command took, or on when a timer fired.
        command += ["--slowlog-log-slower-than", "-1", "--lua-time-limit", "3600000", "--activerehashing", "no"]
        with subprocess.Popen(command, cwd=directory, env=environment(build, "steady_redis.so")) as server:
            try:
                ends = time.monotonic() + START_LIMIT_S
                while not socket.exists():
                    if server.poll() is not None or time.monotonic() > ends:
                        sys.exit(f"redis-server did not start: see {build}/redis.log")
                    time.sleep(0.05)
                client = [PYTHON, str(HERE / "redis_client.py"), str(socket), *arguments]
                subprocess.run(client, env=environment(build), check=True)
            finally:
                server.terminate()


@dataclass(frozen=True)
class Row:
    name: str
    run: Callable[[list[str], Path, Path], None]
    arguments: list[str]
    calls: int

    def count(self, build: Path) -> float:
        """Returns the instructions per call."""
        with tempfile.TemporaryDirectory() as directory:
            self.run([*self.arguments, str(self.calls)], build, Path(directory, "round"))
            rounds = [path.read_text() for path in sorted(Path(directory).glob("round.*"))]
        if len(rounds) != 2:
            sys.exit(f"{self.name}: callgrind saw {len(rounds)} rounds, must see 2. Does the program have symbols?")
        (build / re.sub(r"\W+", "-", self.name.lower())).with_suffix(".callgrind").write_text(rounds[1])
        total = re.search(r"(?m)^totals: ([1-9]\d*)$", rounds[1])
        if not total:
            sys.exit(f"{self.name}: callgrind counted nothing. Does the program have symbols?")
        return int(total[1]) / self.calls


ROWS = [
    Row("Rust, Limiter check", in_process, ["./rust-workloads", "limiter"], 50_000),
    Row("Rust, Handle check", in_process, ["./rust-workloads", "handle"], 50_000),
    Row("Rust, lease", in_process, ["./rust-workloads", "lease"], 20_000),
    Row("C, check", in_process, ["./c-check"], 50_000),
    Row("Python, check", in_process, [PYTHON, str(HERE / "check.py")], 20_000),
    Row("axum, request", in_process, ["./rust-workloads", "axum"], 1_000),
    Row("Starlette, request", in_process, [PYTHON, str(HERE / "request.py")], 500),
    Row("Redis server, fixed window", in_redis, ["1000000/day"], 1_000),
    Row("Redis server, sliding window", in_redis, ["sliding 100/day"], 1_000),
    Row("Redis server, lease", in_redis, ["lease"], 1_000),
]


def main(base: str) -> None:
    resolve = ["git", "rev-parse", "--quiet", "--verify", f"{base}^{{commit}}"]
    commit = subprocess.run(resolve, cwd=ROOT, stdout=subprocess.PIPE, text=True).stdout.strip()
    if not commit:
        sys.exit(f"BASE is {base!r}, must be a commit")
    run = Run({"build-tools": TOOLS}, WORK / "logs", 1)
    run.run(["build-tools"])
    if reason := run.obstacle(recipes.Step("", "build-tools")):
        sys.exit(reason)
    base_build = builds.of_commit(commit)
    checkout_build = builds.of_checkout()
    builds.compile_c(base_build)
    builds.compile_c(checkout_build)

    print(f"\n| instructions per call | {commit[:8]} | checkout | ratio |\n|---|--:|--:|--:|")
    slower = []
    for row in ROWS:
        before = row.count(base_build)
        after = row.count(checkout_build)
        print(f"| {row.name} | {before:,.0f} | {after:,.0f} | {after / before:.3f} |", flush=True)
        if after / before > MAX_RATIO:
            slower.append(row.name)
    print(f"\nThe profiles are in {base_build} and {checkout_build}.", flush=True)
    if slower:
        sys.exit(f"FAILED, the ratio is above {MAX_RATIO}: {'; '.join(slower)}")


if __name__ == "__main__":
    WORK.mkdir(parents=True, exist_ok=True)
    # A second run would replace the sources while this one compiles them.
    with (WORK / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        main(sys.argv[1])
