"""Runs Windows programs under wine."""

import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from support import HERE, OUT, run

MINGW = "x86_64-w64-mingw32-gcc"


def windows_path(path: Path) -> str:
    return "Z:" + str(path).replace("/", "\\")


class Wine:
    """A Windows installation in a directory."""

    def __init__(self, prefix: Path) -> None:
        self.prefix = prefix
        # The overrides keep wine from offering to download Mono and Gecko.
        self.variables = {"WINEPREFIX": str(prefix), "WINEDLLOVERRIDES": "mscoree=;mshtml=", "WINEDEBUG": "-all"}

    def install(self) -> None:
        run("wine", "winecfg", "-v", "win10", env=self.variables)
        library = self.prefix / "drive_c/windows/system32/bcryptprimitives.dll"
        if not library.exists():
            run(MINGW, "-shared", HERE / "bcryptprimitives.c", "-ladvapi32", "-o", library)

    def run(self, program: Path, *arguments: str, wants_pipes: bool, **variables: str) -> None:
        """Runs a program, and exits if it fails. Under wine 8, Python's streams must be pipes and Node.js's files."""
        print(f"$ wine {program} {' '.join(arguments)}", flush=True)
        command, environment = ["wine", str(program), *arguments], {**os.environ, **self.variables, **variables}
        with tempfile.TemporaryFile() as source, tempfile.TemporaryFile() as file:
            stdin, stdout = (subprocess.PIPE, subprocess.PIPE) if wants_pipes else (source.fileno(), file.fileno())
            done = subprocess.run(command, env=environment, stdin=stdin, stdout=stdout, stderr=subprocess.STDOUT)
            file.seek(0)
            print((done.stdout or file.read()).decode(errors="replace"), flush=True)
        if done.returncode:
            sys.exit(f"status {done.returncode}: {program}")


@contextmanager
def wine() -> Iterator[Wine]:
    """Yields a new installation, and stops its processes afterwards."""
    with tempfile.TemporaryDirectory(dir=OUT) as prefix:
        windows = Wine(Path(prefix))
        try:
            windows.install()
            yield windows
        finally:
            for action in ("--kill", "--wait"):
                subprocess.run(["wineserver", action], env={**os.environ, **windows.variables})
