"""Type-checks a Rust file as a crate outside the workspace, whose only dependency is ratelimit-core.

The file is read from standard input. Cargo prints the errors, and its status is returned.
"""

import argparse
import json
import shutil
import subprocess
import sys

from tools import ROOT, TARGET

MANIFEST = """\
[workspace]

[package]
name = "program"
edition = "2024"

[dependencies]
ratelimit-core = {{ path = {core}, default-features = false, features = [{feature}] }}
"""


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--feature", required=True, help="the one feature of ratelimit-core to enable")
    feature = parser.parse_args().feature

    project = TARGET / "programs" / feature
    (project / "src").mkdir(parents=True, exist_ok=True)
    (project / "src/lib.rs").write_text(sys.stdin.read())
    core = json.dumps(str(ROOT / "core"), ensure_ascii=False)
    (project / "Cargo.toml").write_text(MANIFEST.format(core=core, feature=json.dumps(feature)))
    # The dependencies keep the versions that the workspace is tested with.
    shutil.copy(ROOT / "Cargo.lock", project)
    # With a target directory of its own, it does not wait for another step's build.
    return subprocess.run(["cargo", "check", "--quiet", "--target-dir", "target"], cwd=project).returncode


if __name__ == "__main__":
    sys.exit(main())
