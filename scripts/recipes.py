"""What a step is, its environment, and the kinds of script that several steps in steps.py use."""

import os
import re
import sys
from dataclasses import dataclass

import tools
from tools import TARGET

# With RELEASE=yes the same tests run on optimized packages, built as for a release.
IS_RELEASE = os.environ.get("RELEASE") == "yes"
TEST_LIMIT_S = int(os.environ.get("TEST_LIMIT_S") or 300)
BUILD_LIMIT_S = 12 * TEST_LIMIT_S
ALL = "--locked --workspace --all-features"
# Steps select programs, not packages: with --package, cargo would choose other features, and build much again.
TESTED = f"{ALL} --exclude ratelimit-bench"
OTHER_SYSTEMS = '"$PYTHON" tests/platforms/run.py'


@dataclass(frozen=True)
class Step:
    script: str
    """Lines for bash, in the root of the project."""
    after: str = ""
    """The steps that must have succeeded."""
    needs: str = ""
    """The tools without which the step does not run."""
    wants: str = ""
    """The tools without which the step does less."""
    linux_only: bool = False
    is_build: bool = False
    limit_s: int = 4 * TEST_LIMIT_S
    follows: str = ""
    """The steps that must have ended if they are part of the run, because they use the same files or lock."""
    includes: str = ""
    """The steps whose tests it runs too. A run with this step omits them."""
    runs_alone: bool = False
    """Whether it waits for all ordinary steps, and then has the machine to itself."""

    @property
    def fits_system(self) -> bool:
        return sys.platform == "linux" or not self.linux_only

    @property
    def uses_args(self) -> bool:
        return re.search(r"\$\{?ARGS\b", self.script) is not None


def environment() -> dict[str, str]:
    """Returns the variables of every step."""
    one_build = {"PYO3_NO_PYTHON": "1", "PYO3_BUILD_EXTENSION_MODULE": "1"}
    if sys.platform == "darwin":
        one_build["CARGO_BUILD_RUSTFLAGS"] = "-C link-arg=-Wl,-undefined,dynamic_lookup"
    outer = {name: value for name, value in tools.environment().items() if not name.startswith(("MAKE", "MFLAGS"))}
    # Container images often set this. Each of the tests' many processes would then compile its frameworks again.
    outer.pop("PYTHONDONTWRITEBYTECODE", None)
    return {
        **({"CARGO_INCREMENTAL": "0"} if IS_RELEASE or os.environ.get("CI") else {}),
        **({} if IS_RELEASE else one_build),
        **outer,
        "CARGO_TARGET_DIR": str(TARGET),
        "RATELIMIT_BUILT": str(TARGET / ("release" if IS_RELEASE else "debug")),
        "RATELIMIT_PREFIX": str(TARGET / "prefix"),
        "TEST_LIMIT_S": str(TEST_LIMIT_S),
        "BIN": str(TARGET / "python/venv/bin"),
    }


def build(script: str, after: str = "", needs: str = "", wants: str = "", follows: str = "") -> Step:
    return Step(script, after, needs, wants, is_build=True, limit_s=BUILD_LIMIT_S, follows=follows)


def over_c(script: str, needs: str, after: str = "", wants: str = "", linux_only: bool = True) -> Step:
    """Returns a test that uses the installed C library. Most also need the file store or other parts of Linux."""
    return Step(script, f"build-c {after}", needs, wants, linux_only=linux_only)


def on_platform(system: str, needs: str, after: str = "") -> Step:
    """Returns a step that builds packages for another system and tests them."""
    needs = f"cargo cc redis-server postgresql openssl {needs}"
    return Step(f"{OTHER_SYSTEMS} {system}", after, needs, linux_only=True, limit_s=BUILD_LIMIT_S)


def with_latest(script: str) -> Step:
    """Returns a test that runs in the copy that latest.py has prepared."""
    enter = """cd "$CARGO_TARGET_DIR/latest" || exit
        export CARGO_TARGET_DIR="$PWD/target" BIN="$PWD/target/python/venv/bin" PATH="$PWD/target/runtimes/bin:$PATH"
        """
    return Step(enter + script, "build-latest", "redis-server postgresql openssl")


def venv(name: str, requirements: str) -> str:
    folder = f'"$CARGO_TARGET_DIR/python/{name}"'
    mark = f"{folder}/{os.path.basename(requirements)}"
    return f"""if ! cmp -s {requirements} {mark}; then
        [ -x {folder}/bin/pip ] || "$PYTHON" -m venv {folder}
        {folder}/bin/python -m pip install --quiet --no-compile --requirement {requirements}
        cp {requirements} {mark}
    fi\n"""


def npm_ci(omit: str, *marks: str, directory: str = "node/test") -> str:
    """Installs a directory's package.json, unless one of the marks says that it is. Leaves the first mark."""
    is_ready = " || ".join(f"cmp -s package-lock.json node_modules/.{mark}" for mark in marks)
    return f"cd {directory}; {is_ready} || {{ npm ci {omit}; cp package-lock.json node_modules/.{marks[0]}; }}"


def unittest(folder: str, pattern: str = "test*.py", python: str = "$PYTHON") -> str:
    return f"\"{python}\" -m unittest discover --start-directory {folder} --pattern '{pattern}'\n"


def pytest(arguments: str) -> str:
    options = "-p no:cacheprovider -q --tb short --durations 8 --timeout $TEST_LIMIT_S"
    return f'cd python; "$BIN/pytest" {options} {arguments} $ARGS'


# With this variable Node.js takes three times as long to start, and the tests connect only to their own servers.
NO_EXTRA_CAS = "unset NODE_EXTRA_CA_CERTS\n"


def node_test(path: str) -> str:
    return f"node node/test/run.mjs ${{ARGS:-{path}}}"


def cargo_test(programs: str = "") -> str:
    """Runs `cargo test`, and fails if $ARGS matches no test."""
    has_tested = "awk '{ print; fflush() } / [1-9][0-9]* passed/ { found = 1 } END { exit !found }'"
    return f"cargo test {TESTED} --no-fail-fast {programs} -- $ARGS 2>&1 | {has_tested}"


def test_programs(name: str, selection: str) -> str:
    """Builds Rust's test programs, and lists them under a name. Their tests then need not wait for cargo's lock."""
    listing = f'--message-format json-render-diagnostics >"$CARGO_TARGET_DIR/{name}-tests.json"'
    return f"cargo test {TESTED} {selection} --no-run {listing}"


def ignored(*reasons: str, programs: str = "rust", options: str = "") -> str:
    """Runs the Rust tests that are ignored for one of these reasons. `programs` is a name of `test_programs`."""
    selected = " ".join(f'--reason "{reason}"' for reason in reasons)
    listing = f'"$CARGO_TARGET_DIR/{programs}-tests.json"'
    return f'"$PYTHON" scripts/ignored_tests.py {selected} {options} --filters="$ARGS" <{listing}\n'


def build_release(commit: str) -> Step:
    """Returns a step that installs the Python package of a release, from the history of this checkout."""
    return build(
        f"""older="$CARGO_TARGET_DIR/python/{commit}"
        if [ ! -e "$older/ready" ]; then
            "$PYTHON" -m venv "$older"; mkdir -p "$older/source"; git archive {commit} | tar -xC "$older/source"
            CARGO_TARGET_DIR="$older/target" MATURIN_PEP517_ARGS="--profile dev" \
                "$older/bin/pip" install --quiet "$older/source/python"
            rm -rf "$older/source" "$older/target"; touch "$older/ready"
        fi""",
        needs="cargo cc venv",
    )


def scripting(language: str, command: str, ending: str) -> Step:
    lines = [f"{command} examples/{language}/tests/{name}.{ending}" for name in ("vectors", "limiter")]
    return over_c("\n".join([*lines, f'"$PYTHON" examples/tests/servers.py {language}']), language)
