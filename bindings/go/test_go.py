"""Tests the Go module: its own tests, and programs outside the checkout that use it with an installed C library."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import manual

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
BUILT = ROOT / os.environ.get("RATELIMIT_BUILT", "target/debug")
PREFIX = TARGET / "go" / "prefix"
VERSION = re.search(r'^version = "(.*)"$', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)[1]
# tests/web/test_recipes.py checks that the blocks with a router are copied into testdata/routers.
USES_ROUTER = re.compile(r"\b(echo|gin)\.New\(")
DEBIAN_GOPATH = Path("/usr/share/gocode")
ROUTERS = {
    "github.com/labstack/echo": "golang-github-labstack-echo-dev",
    "github.com/gin-gonic/gin": "golang-github-gin-gonic-gin-dev",
    "github.com/go-chi/chi": "golang-github-go-chi-chi-dev",
}
PROMETHEUS = {"github.com/prometheus/client_golang": "golang-github-prometheus-client-golang-dev"}
# A name that no server has. Git reads a folder instead.
URL = "git.invalid/team/ratelimit"
ENVIRONMENT = {
    "PKG_CONFIG_PATH": f"{PREFIX}/lib/pkgconfig",
    "LD_LIBRARY_PATH": f"{PREFIX}/lib",
    "GOFLAGS": "-mod=mod",
    "GOPROXY": "off",
    "GOTOOLCHAIN": "local",
}
# With the same flags, the tests that need a newer Go compile its standard library only once.
NEWER_GO_TEST = ["test", "-count=1", "-v", "-race"]
WITH_CGO = {"CGO_ENABLED": "1", "CC": "cc"}
# What the examples of the page need beside it.
AROUND = """
func createReport(w http.ResponseWriter, r *http.Request) {}
func askModel(r *http.Request) (reply string, tokens uint64) { return "hello", 512 }
"""


def run(*command: str | Path, cwd: Path = HERE, **more: str) -> str:
    """Runs a command and returns its output. If it fails, so does the test."""
    environment = {**os.environ, **ENVIRONMENT, **more}
    done = subprocess.run([str(part) for part in command], cwd=cwd, env=environment, capture_output=True, text=True)
    if done.returncode != 0:
        raise AssertionError(f"{command} ends with status {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def programs(page: manual.Markdown) -> list[str]:
    """Returns the programs in the Go blocks of a page. Blocks without a package are one program."""
    blocks = [block for block in page.blocks("go") if not USES_ROUTER.search(block)]
    whole = [block for block in blocks if block.startswith("package ")]
    outside = [block for block in blocks if block.startswith("func ")]
    inside = [block for block in blocks if block not in whole + outside]
    body = "\n".join([*outside, "func main() {", *inside, "}", AROUND])
    known = {"context", "errors", "fmt", "log", "net/http", "os", "strings", "time", "unicode/utf8"}
    known |= {"ratelimit", "ratelimit/web"}
    used = [path for path in sorted(known) if re.search(rf"\b{path.split('/')[-1]}\.", body)]
    return [*whole, "\n".join(["package main", "import (", *(f'"{path}"' for path in used), ")", body])]


def newer_go() -> str | Path | None:
    """Returns a Go of version 1.25 or later: the system's, or else one from conda-forge if that is reachable."""
    if "go1.25" in run("go", "list", "-f", "{{context.ReleaseTags}}", "runtime"):
        return "go"
    prefix = TARGET / "go" / "newer"
    if not (prefix / "bin/go").exists():
        if shutil.which("micromamba") is None:
            return None
        channel = ["--override-channels", "--channel", "conda-forge"]
        try:
            run("micromamba", "create", "--quiet", "--yes", "--prefix", prefix, *channel, "go-nocgo>=1.25")
        except AssertionError as error:
            # The next run must not find half an installation.
            shutil.rmtree(prefix, ignore_errors=True)
            if os.environ.get("CI"):
                raise
            print(error)
            return None
    return prefix / "bin/go"


class GoModule(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        run(ROOT / "bindings/c/install/install.sh", BUILT, VERSION, PREFIX, DESTDIR="")

    def project(self, program: str) -> Path:
        """Makes a project in an empty folder outside the checkout."""
        folder = Path(tempfile.mkdtemp(prefix="ratelimit-go-"))
        self.addCleanup(shutil.rmtree, folder)
        (folder / "main.go").write_text(program)
        run("go", "mod", "init", "example.com/program", cwd=folder)
        return folder

    def test_the_code_is_formatted_and_has_no_mistakes_that_vet_finds(self) -> None:
        self.assertEqual(run("gofmt", "-l", "."), "")
        run("go", "vet", "./...")

    def test_the_tests_of_the_module_pass(self) -> None:
        command = [sys.executable, ROOT / "scripts/postgres.py"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as postgres:
            url = postgres.stdout.readline().strip()
            self.assertTrue(url, "PostgreSQL did not start")
            # Without a cached result, which does not know the library.
            print(run("go", "test", "-count=1", "./...", RATELIMIT_TEST_POSTGRES=url))

    def run_with_debian_packages(self, name: str, packages: dict[str, str], *examples: Path) -> None:
        """Runs the tests in a folder of testdata, with these examples beside them."""
        if missing := [package for path, package in packages.items() if not (DEBIAN_GOPATH / "src" / path).is_dir()]:
            print(f"NOT RUN: the tests in testdata/{name}, which need Debian's {' '.join(missing)}")
            self.skipTest("a package is missing")
        # Debian's sources build only in GOPATH mode. There, the module's go.mod lets imports such as echo/v4 resolve.
        gopath = Path(tempfile.mkdtemp(prefix="ratelimit-go-")).resolve()
        self.addCleanup(shutil.rmtree, gopath)
        module = shutil.copytree(HERE, gopath / "src/ratelimit")
        tests = (module / "testdata" / name).rename(module / name)
        for example in examples:
            shutil.copy(example, tests)
        # With -trimpath, the build cache does not depend on the temporary directory.
        more = {"GO111MODULE": "off", "GOFLAGS": "-trimpath", "GOPATH": f"{gopath}{os.pathsep}{DEBIAN_GOPATH}"}
        # The cache key omits pkg-config's output, so without this flag Go may link another checkout's library.
        more["CGO_LDFLAGS"] = f"-L{PREFIX}/lib"
        print(run("go", "test", "-count=1", cwd=tests, **more))

    def test_routes_are_limited_under_echo_gin_and_chi(self) -> None:
        self.run_with_debian_packages("routers", ROUTERS)

    def test_the_metrics_example_reports_to_prometheus(self) -> None:
        self.run_with_debian_packages("metrics", PROMETHEUS, ROOT / "examples/metrics/prometheus.go")

    def test_a_program_uses_the_module_in_a_folder(self) -> None:
        [first, *_] = programs(manual.page("docs/languages/go.md"))
        folder = self.project(first)
        run("go", "mod", "edit", "-replace", f"ratelimit={HERE}", cwd=folder)
        run("go", "mod", "tidy", cwd=folder)
        self.assertEqual(run("go", "run", ".", cwd=folder), "ok, 4 left\n")

        # macOS has no fully static programs.
        if sys.platform == "linux":
            static = ["-tags", "netgo,osusergo", "-ldflags", '-linkmode external -extldflags "-static -lm"']
            run("go", "build", *static, "-o", "static", ".", cwd=folder)
            self.assertEqual(run(folder / "static", LD_LIBRARY_PATH=""), "ok, 4 left\n")

    def test_a_program_uses_the_module_in_a_git_repository(self) -> None:
        [first, *_] = programs(manual.page("docs/languages/go.md"))
        folder = self.project(first)
        repository = folder / "repository"
        shutil.copytree(HERE, repository / "bindings/go")
        run("git", "init", "--quiet", "--initial-branch=main", cwd=repository)
        run("git", "add", ".", cwd=repository)
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
        run("git", *identity, "commit", "--quiet", "--message=Test", cwd=repository)
        settings = {f"url.file://{repository}.insteadOf": f"https://{URL}"}
        settings |= {"protocol.allow": "never", "protocol.file.allow": "always"}
        git = {"GIT_CONFIG_COUNT": str(len(settings)), "GIT_ALLOW_PROTOCOL": "file:https"}
        for number, (name, value) in enumerate(settings.items()):
            git |= {f"GIT_CONFIG_KEY_{number}": name, f"GIT_CONFIG_VALUE_{number}": value}
        # The module cache is read-only unless Go is told otherwise, and could not be removed.
        more = {**git, "GOPROXY": "direct", "GOSUMDB": "off", "GOFLAGS": "-mod=mod -modcacherw"}
        more["GOMODCACHE"] = str(folder / "cache")
        run("go", "mod", "edit", "-replace", f"ratelimit={URL}.git/bindings/go@main", cwd=folder, **more)
        run("go", "mod", "tidy", cwd=folder, **more)
        self.assertEqual(run("go", "run", "main.go", cwd=folder, **more), "ok, 4 left\n")

    def test_the_released_program_runs(self) -> None:
        folder = self.project((ROOT / "tests/released/go/main.go").read_text())
        shutil.copytree(ROOT / "tests/released/go", folder, dirs_exist_ok=True)
        run("go", "mod", "edit", "-replace", f"ratelimit={HERE}", cwd=folder)
        self.assertEqual(run("go", "run", ".", cwd=folder), "ok\n")

    def test_the_examples_of_the_pages_run(self) -> None:
        pages = [page for page in manual.pages("docs") if page.fences("go")]
        self.assertTrue(pages)
        for program in (program for page in pages for program in programs(page)):
            # web/recipes_test.go sends requests to the server, on a free port.
            folder = self.project(re.sub(r'log.Fatal\(http.ListenAndServe\(".*?", (.*)\)\)', r"_ = \1", program))
            run("go", "mod", "edit", "-replace", f"ratelimit={HERE}", cwd=folder)
            run("go", "mod", "tidy", cwd=folder)
            run("go", "run", ".", cwd=folder)

    def test_the_token_example_reports_either_kind_of_timeout_and_goes_on(self) -> None:
        block = manual.page("docs/languages/go.md").section("Stores").block("go")
        limiter, job = block.replace("60000/minute", "4000 + 1/day").split("\n)\n")
        # The first job is allowed and the second is denied. The context of the third has ended.
        jobs = [job, job, job.replace("30*time.Second", "0")]
        lines = [limiter + "\n)", "log.SetFlags(0)", "log.SetOutput(os.Stdout)", *(f"{{\n{each}}}" for each in jobs)]
        [program] = programs(manual.Markdown("jobs", "\n".join(["```go", *lines, "```"])))
        folder = self.project(program)
        run("go", "mod", "edit", "-replace", f"ratelimit={HERE}", cwd=folder)
        reported = run("go", "run", ".", cwd=folder).splitlines()
        self.assertEqual(reported, ["no tokens in time", "no tokens: context deadline exceeded"])

    def test_the_recipe_for_synctest_passes(self) -> None:
        if (go := newer_go()) is None:
            print("NOT RUN: the recipe for synctest, which needs Go 1.25, or micromamba and access to conda-forge")
            self.skipTest("Go is too old")
        recipe = (ROOT / "examples/testing/synctest_test.go").read_text()
        folder = self.project("package pacing")
        (folder / "pacing_test.go").write_text(recipe)
        # For a module of an earlier version, Go has timers that synctest rejects.
        run(go, "mod", "edit", "-go=1.25", "-replace", f"ratelimit={HERE}", cwd=folder)
        self.assertIn("--- PASS: TestPacing", run(go, *NEWER_GO_TEST, cwd=folder, **WITH_CGO))

    def test_outer_middleware_sees_the_pattern_of_a_route(self) -> None:
        if (go := newer_go()) is None:
            print("NOT RUN: the tests of Request.Pattern, which need Go 1.25, or micromamba and access to conda-forge")
            self.skipTest("Go is too old")
        output = run(go, *NEWER_GO_TEST, "-run", "TestPattern", "./web", **WITH_CGO)
        self.assertEqual(output.count("--- PASS: TestPattern"), 2)


if __name__ == "__main__":
    unittest.main()
