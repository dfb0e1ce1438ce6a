"""Says on which machine and with which versions a table was measured."""

import json
import os
import platform
import re
import subprocess
from pathlib import Path

from tools import ROOT
from version import current_version

PROGRAMS = {
    "Rust": "rustc --version",
    "Python": "python --version",
    "Node.js": "node --version",
    "Redis": "redis-server --version",
    "Go": "go version",
    "PostgreSQL": "pg_config --version",
    "MariaDB": "mariadbd --version",
}
# The files that pin libraries, and what stands between a name and its version there.
PINS = {"benches/requirements.txt": "==", "benches/go/go.mod": " v", "Cargo.lock": '"\nversion = "'}


def version(name: str) -> str:
    if name in PROGRAMS:
        output = subprocess.run(PROGRAMS[name].split(), capture_output=True, text=True, check=True).stdout
        return str(re.findall(r"\d+(?:\.\d+)+", output)[0])
    for file, between in PINS.items():
        if found := re.search(rf'[\s"]{re.escape(name + between)}([\d.]+)', (ROOT / file).read_text()):
            return found[1]
    for directory in ("benches/javascript", "node/test", "node/test/runtimes", "benches/javascript/databases"):
        if (manifest := ROOT / directory / "node_modules" / name / "package.json").exists():
            return str(json.loads(manifest.read_text())["version"])
    raise ValueError(f"the version of {name} is not known")


def caption(names: list[str]) -> str:
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    machine = f"{os.cpu_count()} cores of {model[1] if model else platform.machine()}, {platform.system()}"
    others = ", ".join(f"{name} {version(name)}" for name in names)
    return f"{machine}, with ratelimit {current_version(ROOT)}: {others}."
