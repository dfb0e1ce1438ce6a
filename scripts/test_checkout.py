"""A clone with the defaults of Git for Windows, which has no symbolic links and writes CRLF, gets the same files."""

import subprocess
import tempfile
import unittest
from pathlib import Path

from tools import ROOT


class WindowsCheckout(unittest.TestCase):
    def test_scripts_keep_their_line_endings_and_each_package_has_the_licenses(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            git = ["git", "-c", "core.autocrlf=true", "-c", "core.symlinks=false"]
            subprocess.run([*git, "checkout-index", "--all", f"--prefix={directory}/"], cwd=ROOT, check=True)
            scripts = [*Path(directory).rglob("*.sh"), *Path(directory).rglob("*.lua")]
            licenses = list(Path(directory).glob("*/**/LICENSE-*"))
            self.assertTrue(scripts and licenses)
            self.assertEqual([file for file in scripts if b"\r" in file.read_bytes()], [])
            for file in licenses:
                advice = f"{file.relative_to(directory)} must be a copy of the file in the root"
                self.assertTrue(file.read_bytes() == (Path(directory) / file.name).read_bytes(), advice)
