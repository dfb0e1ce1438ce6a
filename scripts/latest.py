"""Copies the checkout to target/latest, and installs the built packages there beside the newest frameworks.

Node.js finds packages by a test's path, so only a copy leaves the pinned ones and their lock files as they are.
"""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from tools import CONDA_CREATE, NODE_LTS, ROOT, TARGET

COPY = TARGET / "latest"
RUNTIMES = COPY / "target/runtimes"
VENV = COPY / "target/python/venv"
NPM_PROJECTS = ["node/test", "node/test/packaging", "node/test/runtimes"]
NPM_PACKAGE = "node/test/node_modules/ratelimit-rs"
# Large downloads that only other suites need.
UNUSED = {"bun", "deno", "edge-runtime", "miniflare", "playwright-core"}


def run(*command: str | Path, cwd: Path = COPY) -> None:
    subprocess.run(command, cwd=cwd, env={**os.environ, "PATH": f"{RUNTIMES}/bin:{os.environ['PATH']}"}, check=True)


def copy_checkout() -> None:
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(listing, cwd=ROOT, text=True).split("\0"):
        if (ROOT / name).is_file():
            (COPY / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, COPY / name)
    # Tests ask git for the manual's pages.
    run("git", "init", "--quiet")


def install_python_packages() -> None:
    # Only the direct dependencies, without their bounds.
    listed = "".join((COPY / "python" / name).read_text() for name in ("requirements.in", "requirements-all.in"))
    names = re.findall(r"(?m)^\w[\w.-]*", listed)
    [wheel] = TARGET.glob("python/wheel/*.whl")
    run("python", "-m", "venv", VENV)
    run(VENV / "bin/pip", "install", "--quiet", "--no-compile", wheel, *names)
    run(VENV / "bin/pip", "list")


def unpinned(version: str) -> str:
    # An alias, such as express4, stands for its major version.
    if version.startswith("npm:"):
        return version.partition(".")[0]
    return "latest"


def install_npm_packages(project: Path) -> None:
    manifest = json.loads((project / "package.json").read_text())
    pins = manifest.pop("dependencies", {}) | manifest.pop("devDependencies", {})
    (project / "package.json").write_text(json.dumps(manifest, indent=2))
    (project / "package-lock.json").unlink()
    names = sorted(pins.keys() - UNUSED)
    # npm resolves a tag in its arguments first. In package.json, a plugin's peer range would hold a framework back.
    newest = [f"{name}@{unpinned(pins[name])}" for name in names]
    # Such a plugin must not stop the run either.
    run("npm", "install", "--force", *newest, cwd=project)
    for name in names:
        installed = json.loads((project / "node_modules" / name / "package.json").read_text())
        print(name, installed["version"], flush=True)


def main() -> None:
    if COPY.exists():
        shutil.rmtree(COPY)
    copy_checkout()
    # With an older Python, pip would select older frameworks.
    run(*CONDA_CREATE.split(), "--prefix", RUNTIMES, "python", f"nodejs={NODE_LTS}")
    run("python", "--version")
    run("node", "--version")
    install_python_packages()
    for project in NPM_PROJECTS:
        install_npm_packages(COPY / project)
    shutil.copytree(ROOT / NPM_PACKAGE, COPY / NPM_PACKAGE)
    shutil.copytree(TARGET / "npm-tests", COPY / "target/npm-tests")


if __name__ == "__main__":
    main()
