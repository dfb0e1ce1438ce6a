"""Knows the programs of the system that builds and tests need: how to find each, and how to install it."""

import datetime
import functools
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
UNPACKED = TARGET / "tools"


@dataclass(frozen=True)
class Tool:
    """A tool and its packages."""

    apt: str = ""
    """Its packages on Debian and Ubuntu. Of `a|b`, the first one that the system offers is installed."""
    brew: str = ""
    probe: str = ""
    """A command that succeeds if the tool is there. Without one, the tool's name is looked for on the PATH."""
    rustup: str = ""
    """Arguments with which rustup installs it. This needs no root, and is tried first."""
    advice: str = ""
    conda: str = ""
    """Its package on conda-forge, which micromamba installs inside the checkout. For what Debian lacks."""


def with_libraries(probe: str, apt: str, brew: str = "") -> Tool:
    """Describes a tool whose libraries, on Debian and Ubuntu, are packages of the system."""
    documented = " ".join(f"/usr/share/doc/{package}" for package in apt.split() if "|" not in package)
    return Tool(apt, brew, f"{probe} && {{ ! command -v dpkg || ls -d {documented}; }}")


def rust_targets(*targets: str) -> Tool:
    """Describes Rust's standard library for other systems."""
    probes = (f'ls "$(rustc --print target-libdir --target {target})"/libstd-*.rlib' for target in targets)
    return Tool(probe=" && ".join(probes), rustup=f"target add {' '.join(targets)}")


def has_version(program: str, minimum: str) -> str:
    """Returns a command that succeeds if the program's version is at least `minimum`."""
    version = f"{program} --version | grep -Eo '[0-9]+[.][0-9.]+' | head -n 1"
    return f"""printf '%s\\n' {minimum} "$({version})" | sort -C -V"""


def newest_node_lts(today: datetime.date) -> int:
    """From Node.js 26 on, a major version has the number of its year, and becomes LTS in that October."""
    year = today.year if today.month > 10 else today.year - 1
    return year - 2000


# Maven's plugins and the libraries of pom.xml. So the tests need no other registry.
JAVA = """maven libjna-java libjakarta-servlet-api-java libgoogle-gson-java junit5 libtomcat10-embed-java
    libtomcat10-java libsurefire-java libmaven-compiler-plugin-java libmaven-resources-plugin-java
    libmaven-jar-plugin-java libmaven-install-plugin-java libjackson2-databind-java"""
RUST_MINIMUM = re.findall(r'(?m)^rust-version = "(.+)"', (ROOT / "Cargo.toml").read_text("utf-8"))[0]
NODE_MINIMUM = json.loads((ROOT / "package.json").read_text("utf-8"))["engines"]["node"].removeprefix(">=")
NEWEST_PYTHON = UNPACKED / "newest-python/bin/python"
NODE_LTS = newest_node_lts(datetime.date.today())
JDK_21 = UNPACKED / "jdk21"
HAS_POSTGRES = "command -v initdb || ls /usr/lib/postgresql/*/bin/initdb"
SANITIZES = "echo 'int main(void) { return 0; }' | clang -fsanitize=address,undefined -x c - -o /dev/null"
CONDA_CREATE = "micromamba create --quiet --yes --override-channels --channel conda-forge"

TOOLS = {
    "actionlint": Tool(brew="actionlint", conda="actionlint=1.7.12", advice="actionlint, or micromamba to install it"),
    "caddy": Tool("caddy", "caddy"),
    "cargo": Tool(
        probe=has_version("rustc", RUST_MINIMUM) + " && command -v cargo",
        advice=f"Rust {RUST_MINIMUM} or later from https://rustup.rs",
    ),
    "cc": Tool("build-essential", probe="command -v cc && command -v c++", advice="a compiler for C and C++"),
    "chromium": Tool("chromium", probe="ls /usr/bin | grep -E '^(chromium|google-chrome)'"),
    "clang": Tool("clang libclang-rt-dev", probe=SANITIZES),
    "clippy": Tool(probe="cargo clippy --version", rustup="component add clippy"),
    "cmake": Tool("cmake", "cmake"),
    "curl": Tool("curl", "curl"),
    "desktop-targets": rust_targets("x86_64-pc-windows-msvc", "aarch64-apple-darwin"),
    "faketime": Tool("libfaketime", probe="ls /usr/lib/*/faketime/libfaketimeMT.so.1"),
    "gcc-arm64": Tool("gcc-aarch64-linux-gnu libc6-dev-arm64-cross", probe="command -v aarch64-linux-gnu-gcc"),
    "go": Tool("golang-go", "go"),
    "go-prometheus": Tool(
        "golang-github-prometheus-client-golang-dev",
        probe="ls -d /usr/share/gocode/src/github.com/prometheus/client_golang",
    ),
    "go-routers": Tool(
        "golang-github-labstack-echo-dev golang-github-gin-gonic-gin-dev golang-github-go-chi-chi-dev",
        probe="cd /usr/share/gocode/src/github.com && ls -d labstack/echo gin-gonic/gin go-chi/chi",
    ),
    "haproxy": Tool("haproxy", "haproxy"),
    # jdk21 is on the PATH too, but Maven uses the system's JDK.
    "javac": Tool("default-jdk-headless", "openjdk", f'command -v javac | grep -vF "{JDK_21}"'),
    # Not a later version: from 24 on, `synchronized` does not pin a virtual thread.
    "jdk21": Tool(probe=f'ls "{JDK_21}/bin/java"', conda="openjdk=21", advice="micromamba, to install JDK 21"),
    "jq": Tool("jq", "jq"),
    "locales": Tool("locales", probe="ls /usr/share/i18n/locales/tr_TR"),
    # nginx's module needs OpenResty's LuaJIT, which is luajit2 in Debian 12 and luajit in Debian 13.
    "luajit": with_libraries("luajit -v && nginx -v", "luajit2|luajit lua-cjson nginx libnginx-mod-http-lua"),
    # Only the server's program: mariadb-server would also create a database and a system service.
    "mariadbd": Tool("mariadb-server-core", "mariadb"),
    "maven": with_libraries("command -v mvn", JAVA, "maven"),
    "memcached": Tool("memcached", "memcached"),
    "micromamba": Tool(advice="micromamba from https://mamba.readthedocs.io"),
    "mingw": Tool("gcc-mingw-w64-x86-64-win32", probe="command -v x86_64-w64-mingw32-gcc"),
    "mongod": Tool(conda="mongodb=8", advice="MongoDB, or micromamba to install it"),
    "musl-gcc": Tool("musl-tools"),
    "newest-python": Tool(probe=f'ls "{NEWEST_PYTHON}"', conda="python", advice="micromamba, to install Python"),
    "nginx": Tool("nginx", "nginx"),
    "node": Tool(
        brew="node",
        probe=f"{has_version('node', NODE_MINIMUM)} && command -v npm",
        advice=f"Node.js {NODE_MINIMUM} or later from https://nodejs.org",
    ),
    "nutcracker": Tool("nutcracker", "nutcracker"),
    "openssl": Tool("openssl", "openssl"),
    "pgbouncer": Tool("pgbouncer", "pgbouncer"),
    "pgpool": Tool("pgpool2", "pgpool-ii"),
    "php": Tool("php-cli", "php"),
    "pkg-config": Tool("pkg-config", "pkgconf"),
    "postgresql": Tool("postgresql procps", "postgresql", f"command -v pgrep && {{ {HAS_POSTGRES}; }}"),
    "python3.11": Tool(probe='"$PYTHON" -c "import tomllib"', advice="Python 3.11 or later"),
    "qemu": Tool("qemu-user", probe="command -v qemu-aarch64"),
    "redis-server": Tool("redis-server", "redis"),
    "ruby": Tool("ruby ruby-ffi ruby-rack puma", probe="command -v puma && ruby -rffi -rrack -e 1"),
    "rust-arm64": rust_targets("aarch64-unknown-linux-gnu"),
    "rust-macos": rust_targets("aarch64-apple-darwin"),
    "rust-musl": rust_targets("x86_64-unknown-linux-musl"),
    "rust-windows": rust_targets("x86_64-pc-windows-gnu"),
    "rustfmt": Tool(probe="cargo fmt --version", rustup="component add rustfmt"),
    "valgrind": Tool("valgrind"),
    "valkey-server": Tool("valkey-server", "valkey"),
    "venv": Tool("python3-venv", probe='"$PYTHON" -c "import ensurepip"'),
    "wasi": rust_targets("wasm32-wasip1"),
    "wasm": rust_targets("wasm32-unknown-unknown"),
    "wasm-opt": Tool("binaryen", "binaryen"),
    "wine": Tool("wine wine64"),
}


def environment() -> dict[str, str]:
    """Returns the variables with which the tools are found. Debian keeps some servers off a user's PATH."""
    from_conda = [f"{UNPACKED}/{name}/bin" for name, tool in TOOLS.items() if tool.conda]
    path = ":".join([os.environ["PATH"], "/usr/sbin", f"{UNPACKED}/usr/bin", *from_conda])
    return {**os.environ, "PATH": path, "PYTHON": sys.executable}


def shell(command: str, timeout_s: int = 120) -> "subprocess.CompletedProcess[str]":
    """Runs a command without showing its output."""
    try:
        return subprocess.run(
            command, shell=True, cwd=ROOT, env=environment(), capture_output=True, text=True, timeout=timeout_s
        )
    except subprocess.TimeoutExpired:
        return subprocess.CompletedProcess(command, 1, "", f"no end after {timeout_s} s")


@functools.cache
def has(name: str) -> bool:
    return shell(TOOLS[name].probe or f"command -v {name}").returncode == 0


def missing(names: Iterable[str]) -> list[str]:
    return sorted({name for name in names if not has(name)})


def offered(alternatives: str) -> str:
    """Returns the first of the packages in `a|b` that apt offers, or else the last."""
    *preferred, last = alternatives.split("|")
    for package in preferred:
        if shell(f"apt-cache show {package}").stdout:
            return package
    return last


def packages(name: str) -> str:
    if shutil.which("apt-get"):
        return " ".join(map(offered, TOOLS[name].apt.split()))
    return TOOLS[name].brew if sys.platform == "darwin" else ""


def command_for(names: Iterable[str]) -> str:
    """Returns the one command that installs these tools."""
    listed = " ".join(dict.fromkeys(package for name in names for package in packages(name).split()))
    if sys.platform == "darwin":
        return f"brew install {listed}"
    return f"{as_root()}apt-get install --yes --no-install-recommends {listed}"


def as_root() -> str:
    return "" if os.geteuid() == 0 else "sudo "


def advice(names: Iterable[str]) -> list[str]:
    """Returns the lines that tell how to install those tools that are missing."""
    absent = missing(names)
    packaged = [name for name in absent if packages(name) and not TOOLS[name].rustup and not is_backport(name)]
    others = {name: TOOLS[name] for name in absent if name not in packaged}
    lines = [f"rustup {tool.rustup}" if tool.rustup else tool.advice or name for name, tool in others.items()]
    return [command_for(packaged), *lines] if packaged else lines


def attempt(command: str, timeout_s: int = 900) -> bool:
    """Runs a command that installs something, and shows why it fails."""
    done = shell(f"export DEBIAN_FRONTEND=noninteractive RUST_BACKTRACE=0; {command}", timeout_s)
    has.cache_clear()
    if done.returncode != 0:
        print(done.stderr.strip()[-500:], flush=True)
    return done.returncode == 0


def is_backport(name: str) -> bool:
    return name == "valkey-server" and shell("grep -x VERSION_CODENAME=bookworm /etc/os-release").returncode == 0


# Debian 12 has Valkey only as a backport. It is unpacked, so that the system's list of sources stays as it is.
UNPACK_VALKEY = f"""set -e; mkdir -p "{UNPACKED}/lists/partial"; cd "{UNPACKED}"
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Codename: bookworm' | head -n 1)
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror bookworm-backports main" >sources.list
for words in update "download valkey-server/bookworm-backports valkey-tools/bookworm-backports"; do
  apt-get -o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD/lists" \
    -o "Dir::Cache=$PWD" $words
done
for package in valkey-*.deb; do dpkg -x "$package" .; done"""


def install(names: list[str], is_asked_for: bool = False) -> None:
    """Installs what is missing. Packages of the system only for root on Debian and Ubuntu, or if the user asks."""
    for name in missing(names):
        if TOOLS[name].rustup and shutil.which("rustup"):
            print(f"rustup {TOOLS[name].rustup}", flush=True)
            attempt(f"rustup {TOOLS[name].rustup}", timeout_s=120)
        if TOOLS[name].conda and shutil.which("micromamba"):
            print(f"micromamba create {TOOLS[name].conda}", flush=True)
            attempt(f'{CONDA_CREATE} --prefix "{UNPACKED}/{name}" {TOOLS[name].conda}')
    packaged = [name for name in missing(names) if packages(name) and not is_backport(name)]
    if packaged and (is_asked_for or (os.geteuid() == 0 and shutil.which("apt-get"))):
        if shutil.which("apt-get"):
            attempt(f"{as_root()}apt-get update")
        print(command_for(packaged), flush=True)
        # One package that this system lacks must not keep the others away.
        if not attempt(command_for(packaged)):
            for name in packaged:
                attempt(command_for([name]))
    if any(map(is_backport, missing(names))):
        attempt(UNPACK_VALKEY)
