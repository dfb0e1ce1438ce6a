"""Packs the Python package and the module in RATELIMIT_BUILT as a wheel, into FOLDER: `pack_wheel.py FOLDER`.

`maturin build` would compile the module again. Here it only writes the metadata.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from tools import ROOT


def main(folder: Path) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    module = Path(os.environ["RATELIMIT_BUILT"], f"lib_ratelimit.{'dylib' if sys.platform == 'darwin' else 'so'}")
    with tempfile.TemporaryDirectory() as tree:
        package = Path(tree, "ratelimit")
        shutil.copytree(ROOT / "python/ratelimit", package, ignore=shutil.ignore_patterns("__pycache__", "*.so"))
        shutil.copy(module, package / "_ratelimit.abi3.so")
        metadata = ["pep517", "write-dist-info", "--metadata-directory", tree, "--interpreter", sys.executable]
        subprocess.run([Path(sys.executable).with_name("maturin"), *metadata], cwd=ROOT / "python", check=True)
        subprocess.run([sys.executable, "-m", "wheel", "pack", tree, "--dest-dir", folder], check=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
