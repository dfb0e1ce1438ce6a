"""The notices keep what cargo-about's report lacks."""

import tempfile
import unittest
from pathlib import Path

import licenses


def notice_of(files: dict[str, str], repository: str | None = None) -> str:
    """Renders an MIT crate in whose files cargo-about has recognized no license."""
    with tempfile.TemporaryDirectory() as directory:
        for name, text in files.items():
            Path(directory, name).parent.mkdir(exist_ok=True)
            Path(directory, name).write_text(text)
        crate = {"name": "leaf", "version": "1.0.0", "license": "MIT", "source": "registry", "repository": repository}
        crate["manifest_path"] = f"{directory}/Cargo.toml"
        return licenses.render([{"source_path": None, "text": licenses.PLACEHOLDER, "used_by": [{"crate": crate}]}])


class Notices(unittest.TestCase):
    def test_the_files_of_a_crate_replace_the_template(self) -> None:
        files = {"license-mit": "own terms", "NOTICE": "own notice", "vendor/LICENSE": "terms of copied code"}
        notice = notice_of(files)
        self.assertEqual([text for text in files.values() if text not in notice], [])
        self.assertNotIn(licenses.PLACEHOLDER, notice)

    def test_a_crate_without_a_license_text_needs_known_copyright_lines(self) -> None:
        for files in ({}, {"LICENSE": "../LICENSE"}):
            self.assertRaisesRegex(SystemExit, "leaf has no license file", notice_of, files)
            for repository, lines in licenses.COPYRIGHTS.items():
                self.assertIn(lines, notice_of(files, repository))
