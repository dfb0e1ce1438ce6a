"""Builds the packages for another system and tests them on x86-64 Linux: `run.py SYSTEM`.

Each system is a step of scripts/steps.py, which provides its tools.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

from support import CARGO_OUT, HERE, IS_RELEASE, OUT, PROFILE, ROOT, TARGET, conda, empty, run, stores
from wine import MINGW, windows_path, wine

VENV = TARGET / "python/venv/bin"
SMOKE = ROOT / "python/tests/smoke.py"
WINDOWS = "x86_64-pc-windows-gnu"
MACOS = "aarch64-apple-darwin"
NO_PYTHON = {"PYO3_NO_PYTHON": "1"}


def build_wheel(out: Path, target: str, *options: str | Path, **variables: str) -> Path:
    options += ("--locked", *PROFILE, "--target", target, "--target-dir", CARGO_OUT, "--out", empty(out))
    run(VENV / "maturin", "build", *options, cwd=ROOT / "python", env=variables)
    [wheel] = out.glob("*.whl")
    return wheel


def install_wheel(wheel: Path, platform: str) -> Path:
    """Installs a wheel for another system, and returns the directory for PYTHONPATH."""
    site = wheel.with_name("site")
    options = ["--quiet", "--no-index", "--no-compile", "--only-binary", ":all:", "--platform", platform]
    run(VENV / "python", "-m", "pip", "install", *options, "--target", site, wheel)
    return site


def windows_python() -> None:
    python = conda("win-64", "python=3.12") / "python.exe"
    site = windows_path(install_wheel(build_wheel(OUT / "windows-python", WINDOWS), "win_amd64"))
    with wine() as windows, stores() as urls:
        windows.run(python, windows_path(SMOKE), site, *urls, wants_pipes=True, PYTHONPATH=site)


def windows_node() -> None:
    node, out = conda("win-64", "nodejs=26") / "node.exe", empty(OUT / "windows-node")
    # napi-build links this library for MinGW. The addon imports nothing from it: it finds Node-API at runtime.
    stub = OUT / "libnode"
    stub.mkdir(exist_ok=True)
    run(MINGW, "-shared", "-x", "c", os.devnull, "-o", stub / "libnode.dll")
    cargo = ["cargo", "build", "--locked", *PROFILE, "--target", WINDOWS, "--package", "ratelimit-node"]
    run(*cargo, "--target-dir", CARGO_OUT, env={"LIBNODE_PATH": stub})
    addon = CARGO_OUT / WINDOWS / ("release" if IS_RELEASE else "debug") / "ratelimit_node.dll"
    run("node", "node/build/main.mjs", "archive", out, "--target", WINDOWS, "--addon", addon, env={"BUILD": "no"})
    [archive] = out.glob("*.tgz")
    # Without it, Node.js would resolve the package's name to the checkout.
    (out / "package.json").write_text("{}")
    run("npm", "install", "--prefix", out, "--offline", "--no-audit", "--os", "win32", archive)
    with wine() as windows, stores() as urls:
        windows.run(node, windows_path(HERE / "smoke.mjs"), windows_path(out), *urls, wants_pipes=False)


def arm_python() -> None:
    python = conda("linux-aarch64", "python=3.12") / "bin/python"
    linker = {"CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER": "aarch64-linux-gnu-gcc"}
    wheel = build_wheel(OUT / "arm-python", "aarch64-unknown-linux-gnu", "--compatibility", "linux", **linker)
    site = install_wheel(wheel, "linux_aarch64")
    with stores() as urls:
        run("qemu-aarch64", "-L", "/usr/aarch64-linux-gnu", python, SMOKE, site, *urls, env={"PYTHONPATH": site})


def free_threaded() -> None:
    out, base = OUT / "free-threaded", conda("linux-64", "python-freethreading=3.14") / "bin/python"
    # A list of features replaces that of pyproject.toml, which has abi3.
    options = ["--compatibility", "linux", "--features", "pyo3/macros", "--interpreter", str(base)]
    wheel = build_wheel(out, "x86_64-unknown-linux-gnu", *options)
    with stores() as urls:
        run(base, HERE / "try_package.py", out, *urls)
    run(base, "-m", "venv", out / "venv")
    python = out / "venv/bin/python"
    pinned = re.findall(r"(?m)^(?:pytest|redis|trio)\b.*", (ROOT / "python/requirements.txt").read_text())
    run(python, "-m", "pip", "install", "--quiet", "greenlet", *pinned, wheel)
    tests = ["tests/process/test_exit.py", "tests/process/test_process.py", "tests/waiting/test_waiting.py"]
    run(out / "venv/bin/pytest", "-p", "no:cacheprovider", "-q", "--all", "--timeout=300", *tests, cwd=ROOT / "python")


def musl() -> None:
    target, out = "x86_64-unknown-linux-musl", empty(OUT / "musl")
    # Alpine has a libgcc_s for musl, and Debian has none. Rust's own unwinder has the same functions.
    libraries = subprocess.check_output(["rustc", "--print", "target-libdir", "--target", target], text=True).strip()
    (out / "libgcc_s.a").symlink_to(Path(libraries, "self-contained/libunwind.a"))
    unoptimized = {} if IS_RELEASE else {"CARGO_PROFILE_RELEASE_OPT_LEVEL": "0", "CARGO_PROFILE_RELEASE_LTO": "off"}
    cross = {
        "CARGO_BUILD_TARGET": target,
        "CARGO_TARGET_X86_64_UNKNOWN_LINUX_MUSL_LINKER": "musl-gcc",
        "CARGO_TARGET_X86_64_UNKNOWN_LINUX_MUSL_RUSTFLAGS": f"-L native={out}",
    }
    run("make", "library", env={"CARGO_TARGET_DIR": CARGO_OUT, **cross, **unoptimized})
    run("make", "install", f"RATELIMIT_BUILT={CARGO_OUT / target / 'release'}", f"PREFIX={out}", "DESTDIR=")
    linkings = {
        "shared": [f"-L{out}/lib", "-lratelimit", f"-Wl,-rpath,{out}/lib"],
        "static": ["-static", f"{out}/lib/libratelimit.a", f"{out}/libgcc_s.a"],
    }
    run(sys.executable, ROOT / "tests/reference/write_c.py", out / "include")
    sources = [ROOT / f"tests/c/{name}.c" for name in ("vectors", "threads", "shared", "concurrency")]
    for source in [*sources, HERE / "smoke.c"]:
        run("musl-gcc", "-std=c11", f"-I{out}/include", "-Itests", "-c", source, "-o", out / "program.o")
        for name, linking in linkings.items():
            program = out / f"{source.stem}-{name}"
            run("musl-gcc", out / "program.o", *linking, "-o", program)
            if source.parent == HERE:
                with stores() as urls:
                    run(program, *urls)
            else:
                run(program)
    stuck_lock: list[str | Path] = [HERE / "stuck_lock.c", *linkings["static"], "-o", out / "stuck_lock"]
    run("musl-gcc", "-std=c11", f"-I{out}/include", "-Itests", *stuck_lock)
    run("qemu-x86_64", out / "stuck_lock", out / "limits")


def without_c(target: str) -> list[str]:
    """Returns cargo's options for a target. They skip ring's build script, which needs the system's SDK."""
    [version] = re.findall(r'name = "ring"\nversion = "(.*)"', (ROOT / "Cargo.lock").read_text())
    return ["--target", target, "--config", f"target.{target}.ring_core_{version.replace('.', '_')}_.rustc-cfg=[]"]


def macos() -> None:
    """Generates the code of every crate. Linking needs Apple's SDK, so `true` stands in for the linker.

    rustc then warns that it finds no SDK, and no linked file to strip.
    """
    options = ["--locked", *PROFILE, *without_c(MACOS), "--target-dir", str(CARGO_OUT)]
    variables = {"CARGO_TARGET_AARCH64_APPLE_DARWIN_LINKER": "true", **NO_PYTHON}
    run("cargo", "build", "--workspace", "--all-features", *options, env=variables)
    # A new dependency can need another framework, which users of the static library have to link.
    needed = CARGO_OUT / MACOS / "native-static-libs"
    library = ["--package=ratelimit-c", "--lib", "--crate-type=staticlib"]
    run("cargo", "rustc", *library, *options, "--", f"--print=native-static-libs={needed}", env=variables)
    for file in ("bindings/c/install/install.sh", "docs/languages/c.md"):
        for flag in re.findall(r"-framework \w+", needed.read_text()):
            if flag not in (ROOT / file).read_text():
                sys.exit(f"{file} lacks {flag}, which the static library needs")


def types() -> None:
    """Type-checks and lints the crates that have code for Windows or macOS, with the stores that they use.

    Dependencies take most of the time. macOS skips those of Python and the CLI, which have no code for it alone.
    """
    python = ["--package=ratelimit-python", "--features=ratelimit-python/abi3", "--package=ratelimit-cli"]
    for options in ([*without_c("x86_64-pc-windows-msvc"), *python], without_c(MACOS)):
        clippy = ["cargo", "clippy", "--locked", "--keep-going", "--package=ratelimit-c", *options]
        run(*clippy, "--", "--deny", "warnings", env=NO_PYTHON)


SYSTEMS = (windows_python, windows_node, arm_python, free_threaded, musl, macos, types)

if __name__ == "__main__":
    by_name = {system.__name__.replace("_", "-"): system for system in SYSTEMS}
    if len(sys.argv) != 2 or sys.argv[1] not in by_name:
        sys.exit(f"the arguments are {sys.argv[1:]}, must be one of: {', '.join(by_name)}")
    by_name[sys.argv[1]]()
