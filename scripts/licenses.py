"""Writes the notices of the crates in the compiled packages. With --check, fails if they are stale.

cargo-about selects the crates, enforces the allowlist in about.toml and finds the license texts. This turns its
report into one file for all packages, and adds the notices that it does not recognize.
"""

import json
import re
import shutil
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from tools import ROOT

BINDINGS = ["c", "cli", "node", "python", "wasm"]
NOTICES = [ROOT / "LICENSE-THIRD-PARTY", ROOT / "python/LICENSE-THIRD-PARTY"]
WIDTH = 80

MANIFEST = """\
package = { name = "shipped", edition = "2024", license = "MIT" }
lib.path = "unused.rs"
[workspace]
[dependencies]
"""

INTRODUCTION = """\
Third-party notices

The compiled packages of ratelimit are built from the Rust crates below. Each
package contains a subset, which depends on its language and platform.
`make licenses` generates this file with cargo-about.

The Python module, the Node.js addon and the C library, also in the jar, contain
foca, which finds the processes of a cluster. It is unmodified, and licensed
under the Mozilla Public License 2.0. Its source is at https://caio.co/de/foca/
and in the crate "foca", with the version below. The WebAssembly files do not
contain it.

All packages also contain parts of Rust's standard library, Copyright (c) The
Rust Project Contributors, under the Apache License 2.0 in LICENSE-APACHE.
"""

LICENSE_FILE = re.compile(r"(?i)licen[cs]e(?!.*\.rs$)")
ATTRIBUTION_FILE = re.compile(r"AUTHORS|COPYING|COPYRIGHT|NOTICE|LICENSE-THIRD-PARTY")
PLACEHOLDER = "Copyright (c) <year> <copyright holders>"
# For crates that are published without their MIT license: the lines of the LICENSE in their repository.
COPYRIGHTS = {
    "https://github.com/napi-rs/napi-rs": "Copyright (c) 2020-present LongYinan\nCopyright (c) 2018 GitHub",
    "https://github.com/plotters-rs/plotters": (
        "Copyright (c) 2019-2022 Hao Hou\nCopyright (c) 2022-2025 The plotters-rs contributors"
    ),
}

Json = dict[str, Any]


def report() -> list[Json]:
    """Returns each license text, with the crates that use it."""
    subprocess.run(["cargo", "fetch", "--locked"], cwd=ROOT, check=True)
    # cargo-about reads one crate or the whole workspace, with its benchmarks and tools. This one has what is shipped.
    lines = [f"ratelimit-{name}.path = '{ROOT / 'bindings' / name}'" for name in BINDINGS]
    with tempfile.TemporaryDirectory() as directory:
        manifest = Path(directory, "Cargo.toml")
        manifest.write_text(MANIFEST + "\n".join(lines))
        shutil.copy(ROOT / "Cargo.lock", directory)
        # Offline, the result depends only on the crates in Cargo.lock.
        command = ["cargo-about", "generate", "--offline", "--fail", "--format=json", "--config=about.toml"]
        done = subprocess.run([*command, f"--manifest-path={manifest}"], cwd=ROOT, stdout=subprocess.PIPE)
    if done.returncode != 0:
        sys.exit("cargo-about has failed. The accepted licenses are in about.toml")
    return list(json.loads(done.stdout)["licenses"])


def read(files: Iterable[Path]) -> list[str]:
    texts = [file.read_text(encoding="utf-8") for file in sorted(files) if file.is_file()]
    # A symbolic link that was packed as a file contains only a path.
    return [text for text in texts if not text.startswith("../")]


def license_texts(crate: Json, found: Json) -> list[str]:
    """Returns a crate's license. If cargo-about recognizes no file, it has only a template without a copyright line."""
    if found["source_path"]:
        return [found["text"]]
    directory = Path(crate["manifest_path"]).parent
    if texts := read(file for file in directory.iterdir() if LICENSE_FILE.match(file.name)):
        return texts
    repository = (crate["repository"] or crate["name"]).removesuffix(".git")
    if repository in COPYRIGHTS and PLACEHOLDER in found["text"]:
        return [found["text"].replace(PLACEHOLDER, COPYRIGHTS[repository])]
    if "Apache-2.0" in crate["license"].split(" OR "):
        return ["Used under the Apache License 2.0 in LICENSE-APACHE."]
    sys.exit(f"{crate['name']} has no license file: add {repository} to COPYRIGHTS in scripts/licenses.py")


def attributions(crate: Json) -> list[str]:
    """Returns a crate's other notices, and the licenses of code that it has copied into subdirectories."""
    directory = Path(crate["manifest_path"]).parent
    notices = [file for file in directory.iterdir() if ATTRIBUTION_FILE.match(file.name)]
    vendored = [file for file in directory.glob("*/**/*") if LICENSE_FILE.match(file.name)]
    return read(notices + vendored)


def render(licenses: Iterable[Json]) -> str:
    """Lists each text once, below its crates. Texts that differ only in white space count as one."""
    entries = set()
    for found in licenses:
        for user in found["used_by"]:
            crate = user["crate"]
            if crate["source"] is not None:
                title = f"{crate['name']} {crate['version']} ({crate['license']})"
                entries |= {(title, text) for text in license_texts(crate, found) + attributions(crate)}
    sections: dict[str, tuple[str, set[str]]] = {}
    for title, text in sorted(entries):
        _, titles = sections.setdefault("".join(text.split()), (text, set()))
        titles.add(title)
    lines = [INTRODUCTION]
    for text, titles in sections.values():
        body = "\n".join(line.rstrip() for line in text.splitlines()).strip("\n")
        lines += ["=" * WIDTH, *sorted(titles), "-" * WIDTH, textwrap.dedent(body), ""]
    return "\n".join(lines)


def main(arguments: list[str]) -> None:
    if arguments not in ([], ["--check"]):
        sys.exit(f"the arguments are {arguments}, must be none or --check")
    notice = render(report()).encode()
    for file in NOTICES:
        if not arguments:
            file.write_bytes(notice)
        elif file.read_bytes() != notice:
            sys.exit(f"{file.relative_to(ROOT)} is stale: run `make licenses`")


if __name__ == "__main__":
    main(sys.argv[1:])
