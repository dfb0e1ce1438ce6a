"""Installs a wheel or a source package for this interpreter, and tests it: `try_package.py DIRECTORY [STORE_URL...]`.

DIRECTORY must have exactly one package. The workflows run this on every system, so it needs only Python and pip.
"""

import os
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent


def main(directory: str, *urls: str) -> None:
    packages = [*Path(directory).glob("*.whl"), *Path(directory).glob("*.tar.gz")]
    if len(packages) != 1:
        sys.exit(f"{directory} has {len(packages)} packages, must have one")
    with tempfile.TemporaryDirectory() as site:

        def python(*arguments: str | Path) -> None:
            subprocess.run([sys.executable, *arguments], env={**os.environ, "PYTHONPATH": site}, check=True)

        python("-m", "pip", "install", "--quiet", "--no-deps", "--target", site, *packages)
        python(HERE.parents[1] / "python/tests/smoke.py", site, *urls)
        if sysconfig.get_config_var("Py_GIL_DISABLED"):
            python(HERE / "contention.py", *urls)


if __name__ == "__main__":
    main(*sys.argv[1:])
