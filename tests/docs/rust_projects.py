"""Builds examples of the Rust pages as a user would: in a new project, with only the crates that the page adds.

Doc tests cannot do that. They see every crate of the workspace, but neither actix-web nor rustls's default provider.
"""

import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import textwrap
import unittest
from http.client import HTTPConnection
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import manual

ROOT = Path(__file__).resolve().parents[2]
CRATES = {"ratelimit-any": ROOT / "stores/any", "ratelimit-tower": ROOT / "bindings/tower"}
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "rust-projects"


def examples(crate: Path) -> list[str]:
    """Returns the code blocks of a crate's README and doc comments, with their fences."""
    readme = manual.page(crate / "README.md").blocks("rust")
    found = [f"```\n{code}Ok::<(), Box<dyn std::error::Error>>(())\n```" for code in readme]
    for source in sorted(crate.glob("src/**/*.rs")):
        comments = "\n".join(re.findall(r"^ *//[/!] ?(.*)$", source.read_text(), re.MULTILINE))
        for fence in manual.Markdown(str(source), comments).fences():
            found.append(f"```{fence.language}\n{fence.code}```")
    # The project has no features, and always enables those that the examples need.
    return [re.sub(r"#\[cfg\(feature = .*?\)\]", "", example) for example in found]


class Projects(unittest.TestCase):
    def setUp(self) -> None:
        self.project = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.project)
        (self.project / "src").mkdir()
        manifest = """
            [package]
            name = "application"
            edition = "2024"

            [profile.dev]
            debug = false
            """
        (self.project / "Cargo.toml").write_text(textwrap.dedent(manifest))
        (self.project / "src/main.rs").write_text("fn main() {}")
        # Shared dependencies keep the versions that the workspace is tested with.
        shutil.copy(ROOT / "Cargo.lock", self.project)

    def cargo(self, *arguments: str) -> None:
        environment = {**os.environ, "CARGO_TARGET_DIR": str(TARGET)}
        subprocess.run(["cargo", "--quiet", *arguments], cwd=self.project, env=environment, check=True)

    def add(self, commands: str) -> None:
        """Runs lines of `cargo add`, with this checkout in place of a registry or of the repository's URL."""
        for line in commands.splitlines():
            _, _, name, *options = shlex.split(line.replace("--git URL ", ""), comments=True)
            self.cargo("add", name, *options, *(["--path", str(CRATES[name])] if name in CRATES else []))

    def build(self, source: str) -> Path:
        (self.project / "src/main.rs").write_text(source)
        self.cargo("build")
        return TARGET / "debug/application"

    def run_examples_of(self, name: str) -> None:
        self.add(manual.page(CRATES[name] / "README.md").blocks("sh")[0])
        found = examples(CRATES[name])
        self.assertGreater(len(found), 3)
        (self.project / "src/examples.md").write_text("\n\n".join(found))
        (self.project / "src/lib.rs").write_text('#![doc = include_str!("examples.md")]')
        self.cargo("test", "--doc")

    def test_the_examples_of_ratelimit_any_need_no_other_crate(self) -> None:
        self.run_examples_of("ratelimit-any")

    def test_the_examples_of_ratelimit_tower_need_only_the_server(self) -> None:
        self.add("cargo add axum --no-default-features")
        self.run_examples_of("ratelimit-tower")

    def test_own_rustls_panics_only_with_a_network_store_and_without_install_default(self) -> None:
        section = manual.page("docs/languages/rust.md").section("If your program uses rustls")
        program, panic = section.blocks("rust,ignore")[0], section.blocks("text")[0]
        unprepared = re.sub(r".*install_default.*", "", program)
        self.add("cargo add rustls@0.23\ncargo add ratelimit-any --no-default-features --features folder")
        subprocess.run([self.build(unprepared)], check=True)
        self.add("cargo add ratelimit-any --features redis")
        self.assertIn(panic, subprocess.run([self.build(unprepared)], capture_output=True, text=True).stderr)
        subprocess.run([self.build(program)], check=True)

    def test_actix_web_denies_the_sixth_request(self) -> None:
        example = (ROOT / "examples/migrating/actix.rs").read_text()
        self.add("\n".join(re.findall(r"^//! (cargo add .*)", example, re.MULTILINE)))
        command = [str(self.build(example)), "127.0.0.1:0"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
            try:
                assert server.stdout is not None
                address = server.stdout.readline().split()[-1]
                responses = [get(address) for _ in range(6)]
            finally:
                server.kill()
        self.assertEqual([status for status, _ in responses], [200] * 5 + [429])
        self.assertIn(int(responses[5][1]), range(1, 61))


def get(address: str) -> tuple[int, str]:
    """Returns the status and `Retry-After`. Each request has its own connection, so several workers take part."""
    connection = HTTPConnection(address, timeout=60)
    try:
        connection.request("GET", "/")
        response = connection.getresponse()
        return response.status, response.getheader("retry-after", "")
    finally:
        connection.close()
