"""version.py, on a copy of the files that have the version."""

import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import version


class Version(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        for name in version.PLACES:
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(version.ROOT / name, self.root / name)
        self.current = version.current_version(self.root)
        self.before = self.texts()

    def texts(self) -> dict[str, str]:
        return {name: (self.root / name).read_text("utf-8") for name in version.PLACES}

    def test_a_new_version_replaces_the_old_one_and_nothing_else(self) -> None:
        version.set_version(self.root, "70.80.90")
        version.check(self.root)
        for name, text in self.texts().items():
            self.assertIn("70.80.90", text, name)
            own = re.sub(r"version = .*\nsource = ", "", text)
            self.assertIsNone(re.search(rf'["=>:]{re.escape(self.current)}["<]', own), name)
        self.assertRegex(self.texts()["include/ratelimit.h"], r"MAJOR 70\n.*MINOR 80\n.*PATCH 90\n")
        version.set_version(self.root, self.current)
        self.assertEqual(self.texts(), self.before)

    def test_the_check_names_a_file_that_was_left_behind(self) -> None:
        for name in version.PLACES.keys() - {"Cargo.toml"}:
            version.set_version(self.root, "70.80.90")
            (self.root / name).write_text(self.before[name], "utf-8")
            self.assertRaisesRegex(SystemExit, f"not 70.80.90 in {name};", version.check, self.root)

    def test_an_error_changes_no_file(self) -> None:
        for wrong in ("", "1.2", "v1.2.3", "1.02.3", "1.2.3-rc1"):
            self.assertRaisesRegex(SystemExit, "must be three numbers", version.set_version, self.root, wrong)
        (self.root / "package.json").write_text("{}")
        self.assertRaisesRegex(SystemExit, "package.json has no version", version.set_version, self.root, "1.2.3")
        self.assertEqual(self.texts(), {**self.before, "package.json": "{}"})

    def test_only_a_higher_version_is_newer(self) -> None:
        version.set_version(self.root, "1.2.9")
        git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
        for arguments in (["init"], ["add", "Cargo.toml"], ["commit", "--message=Release"]):
            subprocess.run([*git, *arguments], cwd=self.root, check=True, capture_output=True)
        for not_newer in ("1.2.9", "1.1.10"):
            version.set_version(self.root, not_newer)
            self.assertRaisesRegex(SystemExit, "must be above the 1.2.9", version.check_newer, self.root, "HEAD")
        version.set_version(self.root, "1.2.10")
        version.check_newer(self.root, "HEAD")
        self.assertRaisesRegex(SystemExit, "is unknown", version.check_newer, self.root, "missing")
