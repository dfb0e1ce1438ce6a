"""Builds the checkout or a commit with the checkout's workloads, each into a directory of target/instructions."""

import hashlib
import io
import os
import shutil
import subprocess
import tarfile
from pathlib import Path

from tools import ROOT, TARGET

HERE = Path(__file__).resolve().parent
WORK = TARGET / "instructions"
# All versions are compiled in one place, so cargo reuses the crates that they have in common. That place is not
# target/release, where cargo would later take a commit's crates for the checkout's.
SOURCE = WORK / "source"
CARGO_TARGET = WORK / "cargo"

Files = dict[str, bytes]


def output(*command: str) -> bytes:
    return subprocess.check_output(command, cwd=ROOT)


def settings() -> bytes:
    """Returns what a build takes from this checkout and this shell, whichever commit it is of."""
    variables = sorted(item for item in os.environ.items() if "RUSTFLAGS" in item[0] or "CARGO_PROFILE" in item[0])
    return output("rustc", "--version") + (ROOT / ".cargo/config.toml").read_bytes() + repr(variables).encode()


def of_checkout() -> Path:
    """Builds the working tree, with its uncommitted changes."""
    names = output("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").decode().split("\0")
    directory = WORK / "checkout"
    build({name: (ROOT / name).read_bytes() for name in names if (ROOT / name).is_file()}, directory)
    return directory


def of_commit(commit: str) -> Path:
    """Builds the commit with this hash, unless an earlier run has, with the same settings and Rust workloads."""
    inputs = commit.encode() + settings() + (HERE / "workloads.rs").read_bytes()
    # As long as "checkout", because the length of a path moves a program's stack and heap.
    directory = WORK / hashlib.sha256(inputs).hexdigest()[:8]
    if not (directory / "complete").exists():
        with tarfile.open(fileobj=io.BytesIO(output("git", "archive", commit))) as archive:
            files = {entry.name: file.read() for entry in archive if (file := archive.extractfile(entry))}
        build(files, directory)
    return directory


def write_source(files: Files) -> None:
    """Makes SOURCE equal to `files`. Cargo compares modification times, so exactly the changed files get a new one."""
    for path in list(SOURCE.rglob("*")):
        if path.is_file() and files.get(str(path.relative_to(SOURCE))) != path.read_bytes():
            path.unlink()
    # Cargo would take an empty directory in stores/ for a crate.
    for path in sorted(SOURCE.rglob("*"), reverse=True):
        if path.is_dir() and not any(path.iterdir()):
            path.rmdir()
    for name, content in files.items():
        path = SOURCE / name
        if not path.exists():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)


def build(files: Files, directory: Path) -> None:
    # In place of the timed benchmarks, the workloads need no change to a commit's manifests or lock file.
    write_source({**files, "benches/src/main.rs": (HERE / "workloads.rs").read_bytes()})
    command = ["cargo", "build", "--locked", "--release", "--features=ratelimit-python/abi3"]
    command += [f"--manifest-path={SOURCE}/Cargo.toml", f"--target-dir={CARGO_TARGET}"]
    command += [f"--package=ratelimit-{name}" for name in ("bench", "c", "python")]
    subprocess.run(command, cwd=ROOT, env={**os.environ, "CARGO_INCREMENTAL": "0"}, check=True)

    shutil.rmtree(directory, ignore_errors=True)
    shutil.copytree(SOURCE / "python/ratelimit", directory / "ratelimit")
    shutil.copy(SOURCE / "include/ratelimit.h", directory)
    shutil.copy(CARGO_TARGET / "release/lib_ratelimit.so", directory / "ratelimit/_ratelimit.abi3.so")
    shutil.copy(CARGO_TARGET / "release/libratelimit.so", directory / "libratelimit.so.0")
    shutil.copy(CARGO_TARGET / "release/ratelimit-bench", directory / "rust-workloads")
    (directory / "complete").touch()


def compile_c(directory: Path) -> None:
    """Adds the C programs to a build."""
    for arguments in (
        ["-o", "c-check", "-I.", str(HERE / "check.c"), "libratelimit.so.0"],
        ["-o", "fixed_seed.so", "-shared", "-fPIC", str(HERE / "fixed_seed.c")],
        ["-o", "steady_redis.so", "-shared", "-fPIC", str(HERE / "steady_redis.c"), "-ldl"],
    ):
        subprocess.run(["cc", "-O2", *arguments], cwd=directory, check=True)
