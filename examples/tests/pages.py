"""Runs the programs in docs/languages/other.md and the README files beside the examples.

The programs of the page are in three languages and share one limit.
"""
# ruff: noqa: S101, S603

import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import manual

ROOT = Path(__file__).resolve().parents[2]
# For each language of a code block: its folder, how to start a program, and what the blocks of a README leave out.
LANGUAGES = {
    "ruby": ("ruby", ["ruby"], 'require "./ratelimit"\n'),
    "php": ("php", ["php", "-d", "ffi.enable=1"], "require './ratelimit.php';\n"),
    "lua": ("luajit", ["luajit"], ""),
}


def run(language: str, program: str, folder: str) -> str:
    """Runs a program in the folder, which also has the file of its limits. Returns its output."""
    start = "<?php\n" if language == "php" else ""
    program = program.replace("/run/app/limits", f"{folder}/limits")
    Path(folder, "program").write_text(start + program.replace("5/minute", "sliding 5/hour"))
    command = [*LANGUAGES[language][1], "program"]
    return subprocess.run(command, cwd=folder, check=True, stdout=subprocess.PIPE, text=True).stdout


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        for name, _, _ in LANGUAGES.values():
            for wrapper in (ROOT / "examples" / name).glob("ratelimit.*"):
                shutil.copy(wrapper, folder)
        for language, (name, _, before) in LANGUAGES.items():
            program = manual.page(f"examples/{name}/README.md").block(language)
            run(language, before + program, folder)
        page = {language: manual.page("docs/languages/other.md").blocks(language) for language in LANGUAGES}
        shutil.rmtree(f"{folder}/limits")
        said = [run(language, program, folder) for _ in range(3) for language in page for program in page[language]]
    assert said[:5] == ["ok\n"] * 5, said
    assert len(said) == 9, said
    assert all(re.fullmatch(r"wait \d+ ms\n", refused) for refused in said[5:]), said
    print("pages: 3 languages share a limit")


if __name__ == "__main__":
    main()
