#!/usr/bin/env python3
"""Builds the C and C++ programs in this folder with an installed library, and runs them.

Each program prints `NAME: N passed, N failed`.

    run.py [PROGRAM...]             such as vectors.c; all of them without a name. With the shared library
    run.py --static [PROGRAM...]    with the static library
    run.py --memory [PROGRAM...]    with both: clang, valgrind, and the address and undefined behaviour sanitizers
"""

import hashlib
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import calls

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
BUILT = ROOT / os.environ.get("RATELIMIT_BUILT", "target/debug")
CHECKS_MEMORY = "--memory" in sys.argv
LIMIT_S = int(os.environ.get("TEST_LIMIT_S", "300"))
LINKAGES = ["shared", "static"] if CHECKS_MEMORY else ["static"] if "--static" in sys.argv else ["shared"]
OUT = TARGET / ("c-memory" if CHECKS_MEMORY else f"c-{LINKAGES[0]}")
PREFIX = OUT / "prefix"

WARNINGS = "-Wall -Wextra -Werror -pedantic -Wconversion -Wshadow"
FLAGS = {
    ".c": ["-std=c11", *WARNINGS.split(), "-Wstrict-prototypes", "-Wmissing-prototypes"],
    ".cpp": ["-std=c++17", *WARNINGS.split(), "-Wold-style-cast", "-Wnon-virtual-dtor"],
}
# The header must compile with each of these.
STANDARDS = {".c": ["c99", "c11", "c17", "c2x"], ".cpp": ["c++11", "c++14", "c++17", "c++20"]}
COMPILERS = {".c": "cc", ".cpp": "c++"}
CLANG = {".c": "clang", ".cpp": "clang++"}
SANITIZE = ["-fsanitize=address,undefined", "-fno-sanitize-recover=all"]
LIBRARY = {
    "shared": [f"-L{PREFIX}/lib", "-lratelimit", f"-Wl,-rpath,{PREFIX}/lib"],
    "static": [f"{PREFIX}/lib/libratelimit.a"],
}
SYSTEM = ["-lpthread", "-ldl", "-lm", "-Wl,--gc-sections"]
if sys.platform == "darwin":
    SYSTEM = ["-liconv", "-framework", "Security", "-framework", "CoreFoundation"]
    SYSTEM += ["-framework", "SystemConfiguration", "-Wl,-dead_strip"]
# It links the static library in half the time. test_install.py uses the usual linker.
SYSTEM += ["-fuse-ld=gold"] if shutil.which("ld.gold") else []
# Reachable memory is not a leak: the library keeps freed limiters to detect their use.
LEAKS = "definite,indirect,possible"
VALGRIND = ["valgrind", "--quiet", "--error-exitcode=9", "--leak-check=full"]
VALGRIND += [f"--show-leak-kinds={LEAKS}", f"--errors-for-leak-kinds={LEAKS}"]
COUNT = re.compile(r"^(\w+): (\d+) passed, (\d+) failed$", re.MULTILINE)


@dataclass(frozen=True)
class Build:
    """A program, built with one compiler."""

    source: str
    compiler: str
    sanitized: bool = False

    @property
    def libraries(self):
        # With the static library a sanitizer checks the library's memory accesses too.
        return ["static"] if self.sanitized else LINKAGES

    def path(self, ending):
        kind = "-sanitized" if self.sanitized else ""
        return OUT / f"{self.source.replace('.', '-')}-{self.compiler}{kind}{ending}"

    def make(self):
        """Compiles the program and links it with each library."""
        sanitize = SANITIZE if self.sanitized else []
        flags = [*FLAGS[pathlib.Path(self.source).suffix], "-O1", "-g", "-pthread", *sanitize]
        include = [f"-I{PREFIX}/include", f"-I{OUT}"]
        ask([self.compiler, *flags, *include, "-c", HERE / self.source, "-o", self.path(".o")])
        for library in self.libraries:
            linked = [*LIBRARY[library], *SYSTEM, "-o", self.path(f"-{library}")]
            ask([self.compiler, "-pthread", *sanitize, self.path(".o"), *linked])


@dataclass(frozen=True)
class Run:
    """One way to run a build: with which library, and whether under valgrind."""

    build: Build
    library: str
    under_valgrind: bool = False

    def __str__(self):
        way = "valgrind" if self.under_valgrind else "sanitizers" if self.build.sanitized else "plain"
        return f"{self.build.source:12} {self.build.compiler:8} {self.library:7} {way:10}"

    def tries(self):
        """Returns the program's arguments and inputs, with the digest of the expected output if there is one."""
        if self.build.source == "digest.c":
            return calls.of_the_sample_log(BUILT)
        return [calls.Try(["few"] if self.under_valgrind else [])]

    def go(self):
        """Runs the program and returns the number of passed checks."""
        program = self.build.path(f"-{self.library}")
        passed = 0
        for attempt in self.tries():
            command = [*(VALGRIND if self.under_valgrind else []), program, *attempt.arguments]
            done = subprocess.run(command, input=attempt.input, capture_output=True, timeout=LIMIT_S)
            output = (done.stderr + done.stdout[-1000:]).decode(errors="replace")
            counts = COUNT.search(output)
            if done.returncode != 0 or counts is None or int(counts[3]) != 0 or int(counts[2]) == 0:
                raise Broken(f"{shlex.join(map(str, command))}: status {done.returncode}\n{output}")
            if attempt.digest and hashlib.sha256(done.stdout).hexdigest() != attempt.digest:
                raise Broken(f"{shlex.join(map(str, command))}: its output differs from the command's")
            passed += int(counts[2])
        return passed


class Broken(Exception):
    """A program that does not compile or fails."""


def ask(command):
    done = subprocess.run([str(part) for part in command], capture_output=True, text=True)
    if done.returncode != 0:
        raise Broken(f"{shlex.join(map(str, command))}: status {done.returncode}\n{done.stdout}{done.stderr}")


def compile_header():
    """Compiles the header alone with each standard."""
    for suffix, language in ((".c", "c"), (".cpp", "c++")):
        compiler = (CLANG if CHECKS_MEMORY else COMPILERS)[suffix]
        for standard in STANDARDS[suffix]:
            flags = [*FLAGS[suffix], f"-std={standard}", f"-I{PREFIX}/include", "-fsyntax-only", "-x", language]
            ask([compiler, *flags, "-include", "ratelimit.h", os.devnull])
        print(f"ratelimit.h  {compiler:8} {' '.join(STANDARDS[suffix])}", flush=True)


def plan(sources):
    """Returns all runs of these sources."""
    for source in sources:
        suffix = pathlib.Path(source).suffix
        usual, clang = COMPILERS[suffix], CLANG[suffix]
        # Both libraries have the same code, so valgrind takes the one that the sanitizers do not.
        yield Run(Build(source, usual), LINKAGES[0], under_valgrind=CHECKS_MEMORY)
        if CHECKS_MEMORY:
            builds = [Build(source, clang), Build(source, usual, sanitized=True), Build(source, clang, sanitized=True)]
            yield from (Run(build, library) for build in builds for library in build.libraries)


def finish(job, name):
    """Waits for a job and prints its result. Returns whether it succeeded."""
    try:
        passed = job.result()
    except (Broken, subprocess.TimeoutExpired) as broken:
        print(f"{name} FAILED\n{broken}", flush=True)
        return False
    if passed is not None:
        print(f"{name} {passed} checks", flush=True)
    return True


def main():
    named = [name for name in sys.argv[1:] if name not in ("--memory", "--static")]
    sources = named or sorted(path.name for path in HERE.glob("*.c*"))
    if sys.platform != "linux" and "shared.c" in sources:
        sources.remove("shared.c")
        print("NOT RUN: shared.c, because the file store needs Linux")
    OUT.mkdir(parents=True, exist_ok=True)
    ask(["make", "-C", ROOT, "install", f"RATELIMIT_BUILT={BUILT}", f"PREFIX={PREFIX}", "DESTDIR="])
    ask([sys.executable, ROOT / "tests/reference/write_c.py", OUT])
    compile_header()
    runs = list(plan(sources))
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        builds = {build: pool.submit(build.make) for build in dict.fromkeys(run.build for run in runs)}
        broken = {build for build, job in builds.items() if not finish(job, f"{build.source:12} {build.compiler:8}")}
        jobs = [(pool.submit(run.go), str(run)) for run in runs if run.build not in broken]
        passed = sum(finish(job, name) for job, name in jobs)
    print(f"C: {passed} passed, {len(runs) - passed} failed")
    sys.exit(passed < len(runs) or not runs)


if __name__ == "__main__":
    main()
