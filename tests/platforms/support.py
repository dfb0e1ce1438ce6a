"""What the tests of all systems share: directories, commands, runtimes from conda-forge, and servers."""

import os
import shlex
import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import postgres
import redis_server

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
OUT = TARGET / "platforms"
# Not the usual directory, whose Python module the free-threaded build would replace.
CARGO_OUT = OUT / "cargo"
IS_RELEASE = os.environ.get("RELEASE") == "yes"
PROFILE = ["--release"] if IS_RELEASE else []


def run(*command: str | Path, cwd: Path = ROOT, env: Mapping[str, str | Path] = {}) -> None:
    """Runs a command with additional environment variables, and exits if it fails."""
    line = shlex.join(map(str, command))
    print(f"$ {line}", flush=True)
    # scripts/steps.py sets these so that one cargo command builds every package. Here each is built as users build it.
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("PYO3_", "RATELIMIT_"))}
    if status := subprocess.run(command, cwd=cwd, env={**inherited, **env}).returncode:
        sys.exit(f"status {status}: {line}")


def empty(directory: Path) -> Path:
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    return directory


def conda(platform: str, package: str) -> Path:
    """Installs a package for any system, unless it is there. Returns its prefix."""
    prefix = OUT / "runtimes" / f"{platform}-{package.replace('=', '-')}"
    if not (prefix / "ready").exists():
        shutil.rmtree(prefix, ignore_errors=True)
        channel = ["--override-channels", "--channel", "conda-forge"]
        run("micromamba", "create", "--quiet", "--yes", "--prefix", prefix, "--platform", platform, *channel, package)
        (prefix / "ready").touch()
    return prefix


@contextmanager
def stores() -> Iterator[list[str]]:
    """Runs Redis, and PostgreSQL with TLS, and yields their URLs. Exits if the block has stored nothing in one."""
    with redis_server.running() as server, postgres.running() as database:
        database.restart_with_tls("fsync=off")
        yield [server.url, f"{database.url}?sslmode=require"]
        if not int(database.sql("SELECT count(*) FROM ratelimit.records_v1")):
            sys.exit("the program has stored no key in PostgreSQL")
        with socket.create_connection(("127.0.0.1", server.port)) as connection:
            connection.sendall(b"DBSIZE\r\n")
            if not int(connection.recv(64)[1:]):
                sys.exit("the program has stored no key in Redis")
