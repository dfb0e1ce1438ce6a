"""Sets or checks the version that all packages share. The root Cargo.toml has the one that counts."""

import argparse
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
NUMBER = r"(0|[1-9][0-9]*)"
WORKSPACE = r'^version = "(?P<version>.+)"$'
PIN = r'\bpath = "[^"]+", version = "=(?P<version>[^"]+)"'
# A crate of this repository has no source. One whose manifest states no version is locked as 0.0.0.
LOCKED = r'^version = "(?!0\.0\.0")(?P<version>.+)"\n(?!source = )'

# Each pattern has one group, which is named for the part of the version that it holds.
PLACES = {
    "Cargo.toml": [WORKSPACE, PIN],
    "Cargo.lock": [LOCKED],
    "bindings/c/fuzz/Cargo.lock": [LOCKED],
    "bindings/java/pom.xml": [r"^  <version>(?P<version>.+)</version>"],
    "bindings/python/Cargo.toml": [PIN],
    "core/fuzz/Cargo.lock": [LOCKED],
    "docs/languages/java.md": [
        r"<artifactId>ratelimit</artifactId>\s+<version>(?P<version>.+)</version>",
        r'"ratelimit:ratelimit:(?P<version>[^"]+)"',
    ],
    "include/ratelimit.h": [
        r'^#define RATELIMIT_VERSION "(?P<version>.+)"',
        r"^#define RATELIMIT_VERSION_MAJOR (?P<major>.+)",
        r"^#define RATELIMIT_VERSION_MINOR (?P<minor>.+)",
        r"^#define RATELIMIT_VERSION_PATCH (?P<patch>.+)",
    ],
    "package.json": [r'^  "version": "(?P<version>.+)"'],
    "stores/cluster/fuzz/Cargo.lock": [LOCKED],
}


def numbers_of(version: str) -> tuple[int, ...]:
    found = re.fullmatch(rf"{NUMBER}\.{NUMBER}\.{NUMBER}", version)
    if not found:
        sys.exit(f'the version is "{version}", must be three numbers such as 1.2.3')
    return tuple(map(int, found.groups()))


def find(pattern: str, name: str, text: str) -> list[re.Match[str]]:
    matches = list(re.finditer(pattern, text, re.MULTILINE))
    if not matches:
        sys.exit(f"{name} has no version that matches {pattern}; update PLACES in scripts/version.py")
    return matches


def version_in(manifest: str) -> str:
    return find(WORKSPACE, "Cargo.toml", manifest)[0]["version"]


def current_version(root: Path) -> str:
    return version_in((root / "Cargo.toml").read_text("utf-8"))


def changes_for(root: Path, version: str) -> Iterator[tuple[str, str]]:
    """Yields the name and the new text of each file that has another version."""
    major, minor, patch = numbers_of(version)
    parts = {"version": version, "major": major, "minor": minor, "patch": patch}
    for name, patterns in PLACES.items():
        original = (root / name).read_text("utf-8")
        text = original
        for pattern in patterns:
            for match in reversed(find(pattern, name, text)):
                [part] = match.groupdict()
                text = text[: match.start(part)] + str(parts[part]) + text[match.end(part) :]
        if text != original:
            yield name, text


def set_version(root: Path, version: str) -> None:
    # All files are read first, so that an error changes none of them.
    for name, text in list(changes_for(root, version)):
        (root / name).write_text(text, "utf-8", newline="\n")


def check(root: Path) -> None:
    version = current_version(root)
    stale = [name for name, _ in changes_for(root, version)]
    if stale:
        sys.exit(f"the version is not {version} in {', '.join(stale)}; run make version TO={version}")


def check_newer(root: Path, commit: str) -> None:
    shown = subprocess.run(["git", "show", f"{commit}:Cargo.toml"], cwd=root, capture_output=True, encoding="utf-8")
    if shown.returncode != 0:
        sys.exit(f"the version of {commit} is unknown; a shallow clone needs git fetch --unshallow\n{shown.stderr}")
    version = current_version(root)
    released = version_in(shown.stdout)
    if numbers_of(version) <= numbers_of(released):
        sys.exit(f"the version is {version}, must be above the {released} of {commit}; run make version TO=VERSION")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    action = parser.add_mutually_exclusive_group(required=True)
    action.add_argument("version", nargs="?", metavar="VERSION", help="set this version everywhere")
    action.add_argument("--check", action="store_true", help="fail if a file has another version")
    action.add_argument("--newer-than", metavar="COMMIT", help="fail unless the version is above that commit's")
    given = parser.parse_args()
    if given.check:
        check(ROOT)
    elif given.newer_than is not None:
        check_newer(ROOT, given.newer_than)
    else:
        set_version(ROOT, given.version)
        print(f"The version is {given.version}. Describe it in CHANGELOG.md, under ## [{given.version}]")


if __name__ == "__main__":
    main()
