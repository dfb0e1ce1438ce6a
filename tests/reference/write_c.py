"""Converts the committed vectors to vectors.inc and vectors_http.inc, for tests/c: `write_c.py DIRECTORY`."""

import json
import sys
from pathlib import Path
from typing import Any

import c_http
import c_include

VECTORS = Path(__file__).resolve().parents[1] / "vectors"


def read(name: str) -> Any:
    return json.loads((VECTORS / name).read_text("utf-8"))


def cases_by_file(list_name: str) -> dict[str, list[dict[str, Any]]]:
    return {listed["file"]: read(listed["file"])["cases"] for listed in read("index.json")[list_name]}


def main(directory: Path) -> None:
    (directory / "vectors.inc").write_text(c_include.include(cases_by_file("files")), "utf-8")
    (directory / "vectors_http.inc").write_text(c_http.include(cases_by_file("http_files")), "utf-8")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]))
