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

# Opening needs no server.
PLAIN_URLS = [
    "redis://127.0.0.1:1",
    "postgres://app@127.0.0.1:1/app?sslmode=disable",
    "postgres://app@%2Fno-such-directory/app",
]
TLS_URLS = [
    "rediss://127.0.0.1:1",
    # The default, sslmode=prefer, would go on in plaintext after a handshake that failed.
    "postgres://app@127.0.0.1:1/app",
    "postgres://app@127.0.0.1:1/app?sslmode=require",
    f"cluster://127.0.0.1:1?listen=127.0.0.1:0&secret={'0123456789abcdef' * 4}",
]
EMPTY_PROGRAM = "fn main() {}"
OPEN_STORES = """
    for url in std::env::args().skip(1) {
        match ratelimit_any::Options::new().address(&url).name("calls").open_str("5/second") {
            Ok(_) => println!("opened"),
            Err(error) => println!("{error}"),
        }
    }
"""


def ending_with(statements: str, program: str = EMPTY_PROGRAM) -> str:
    """Returns the program with more statements at the end of `main`."""
    return program.rstrip().removesuffix("}") + statements + "}"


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
        (self.project / "src/main.rs").write_text(EMPTY_PROGRAM)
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

    def open_stores(self, program: str = EMPTY_PROGRAM) -> dict[str, str]:
        """Returns "opened" or the error for each URL, after the program's own statements."""
        urls = PLAIN_URLS + TLS_URLS
        command = [self.build(ending_with(OPEN_STORES, program)), *urls]
        lines = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()
        return dict(zip(urls, lines, strict=True))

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

    def test_own_rustls_panics_only_with_tls_ring_and_without_install_default(self) -> None:
        section = manual.page("docs/languages/rust.md").section("If your program uses rustls")
        prepared, panic = section.blocks("rust,ignore")[0], section.blocks("text")[0]
        own_setup = "let _ = rustls::ClientConfig::builder();"
        self.add("cargo add rustls@0.23\ncargo add ratelimit-any --features postgres")
        subprocess.run([self.build(ending_with(own_setup))], check=True)
        self.assertEqual(self.open_stores(prepared), dict.fromkeys(PLAIN_URLS + TLS_URLS, "opened"))
        self.add("cargo add ratelimit-any --features tls-ring")
        self.assertIn(
            panic, subprocess.run([self.build(ending_with(own_setup))], capture_output=True, text=True).stderr
        )
        subprocess.run([self.build(ending_with(own_setup, prepared))], check=True)

    def test_a_store_with_tls_opens_only_with_a_provider(self) -> None:
        self.add("cargo add ratelimit-any --features postgres")
        outcomes = self.open_stores()
        for url in PLAIN_URLS:
            self.assertEqual(outcomes[url], "opened", url)
        for url in TLS_URLS:
            self.assertIn('enable the feature "tls-ring"', outcomes[url], url)
        self.add("cargo add ratelimit-any --features tls-ring")
        self.assertEqual(self.open_stores(), dict.fromkeys(PLAIN_URLS + TLS_URLS, "opened"))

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
