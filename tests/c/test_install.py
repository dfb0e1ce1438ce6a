"""Installs the library into empty folders, and builds the manual's first C example with it."""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "scripts"))
import manual

ROOT = pathlib.Path(__file__).resolve().parents[2]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
BUILT = ROOT / os.environ.get("RATELIMIT_BUILT", "target/debug")
EMPTY = TARGET / "c" / "install"
PREFIX = "/opt/ratelimit"
VERSION = re.search(r'^version = "(.*)"$', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)[1]
ABI = re.search(r"^#define RATELIMIT_ABI_VERSION (.*)$", (ROOT / "include/ratelimit.h").read_text(), re.MULTILINE)[1]

IS_MAC = sys.platform == "darwin"
# The names of the shared library: for the linker, for the loader, and that of the file.
ELF = ["libratelimit.so", f"libratelimit.so.{ABI}", f"libratelimit.so.{VERSION}"]
MACH_O = ["libratelimit.dylib", f"libratelimit.{ABI}.dylib", f"libratelimit.{VERSION}.dylib"]
LINK, SONAME, FILE = MACH_O if IS_MAC else ELF

FILES = f"""
include/ratelimit.ffi.h
include/ratelimit.h
lib/cmake/ratelimit/ratelimit-config-version.cmake
lib/cmake/ratelimit/ratelimit-config.cmake
lib/libratelimit.a
lib/{LINK}
lib/{SONAME}
lib/{FILE}
lib/pkgconfig/ratelimit.pc
share/doc/ratelimit/LICENSE-APACHE
share/doc/ratelimit/LICENSE-MIT
share/doc/ratelimit/LICENSE-THIRD-PARTY
""".split()

CMAKE = """
cmake_minimum_required(VERSION 3.13)
project(empty LANGUAGES C)
find_package(ratelimit {version} REQUIRED)
add_executable(program program.c)
target_link_libraries(program PRIVATE {library})
"""


def run(*command, **environment):
    """Runs a command and returns its output. If it fails, so does the test."""
    # Without these variables an inner make does not wait for the outer one.
    outer = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MFLAGS", "MAKELEVEL")}
    command = [str(part) for part in command]
    done = subprocess.run(command, env={**outer, **environment}, capture_output=True, text=True)
    if done.returncode != 0:
        raise AssertionError(f"{command} ends with status {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def install(**variables):
    variables.setdefault("RATELIMIT_BUILT", BUILT)
    return run("make", "--no-print-directory", "-C", ROOT, "install", *(f"{k}={v}" for k, v in variables.items()))


def libraries_of(path):
    """Returns a listing of the libraries that a file loads, and of its own name if it is one."""
    return run("otool", "-L", path) if IS_MAC else run("readelf", "--dynamic", path)


def program_of_the_manual():
    """Returns the first C program in the manual."""
    return manual.page("docs/languages/c.md").blocks("c")[0]


class Install(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        shutil.rmtree(EMPTY, ignore_errors=True)
        # One as a packager makes it, and one in its place.
        cls.staged = EMPTY / "staged"
        install(DESTDIR=cls.staged, PREFIX=PREFIX)
        cls.prefix = EMPTY / "prefix"
        install(DESTDIR="", PREFIX=cls.prefix)

    def project(self, name):
        folder = EMPTY / name
        folder.mkdir()
        (folder / "program.c").write_text(program_of_the_manual())
        return folder

    def pkg_config(self, *arguments):
        root = self.staged / PREFIX.lstrip("/")
        said = run(
            "pkg-config",
            *arguments,
            "ratelimit",
            PKG_CONFIG_LIBDIR=str(root / "lib/pkgconfig"),
            PKG_CONFIG_SYSROOT_DIR=str(self.staged),
        )
        return said.split()

    def test_both_trees_hold_these_files_and_no_others(self):
        for root in (self.staged / PREFIX.lstrip("/"), self.prefix):
            found = [path for path in root.rglob("*") if not path.is_dir()]
            self.assertEqual(sorted(str(path.relative_to(root)) for path in found), sorted(FILES))
        beside = [path for path in self.staged.rglob("*") if PREFIX not in f"/{path.relative_to(self.staged)}"]
        self.assertEqual([path.name for path in beside], ["opt"])

    def test_the_shared_library_is_called_by_its_abi_version(self):
        lib = self.prefix / "lib"
        self.assertIn(f"@rpath/{SONAME}" if IS_MAC else f"Library soname: [{SONAME}]", libraries_of(lib / LINK))
        self.assertEqual([os.readlink(lib / name) for name in (LINK, SONAME)], [SONAME, FILE])

    def test_a_library_for_macos_gets_its_names_a_run_path_and_its_frameworks(self):
        built, lib = self.project("mach-o"), EMPTY / "mach-o/prefix/lib"
        for name in ("libratelimit.dylib", "libratelimit.a"):
            (built / name).write_text(name)
        install(RATELIMIT_BUILT=built, DESTDIR="", PREFIX=lib.parent)
        self.assertEqual([os.readlink(lib / name) for name in MACH_O[:2]], MACH_O[1:])
        self.assertEqual((lib / MACH_O[2]).read_text(), "libratelimit.dylib")
        flags = run("pkg-config", "--static", "--libs", "ratelimit", PKG_CONFIG_LIBDIR=str(lib / "pkgconfig"))
        self.assertIn(f"-Wl,-rpath,{lib} ", flags)
        self.assertIn("-framework Security", flags)
        cmake = (lib / "cmake/ratelimit/ratelimit-config.cmake").read_text()
        self.assertIn(f'/lib/{MACH_O[2]}"', cmake)
        self.assertIn(f'"@rpath/{MACH_O[1]}"', cmake)

    def test_no_installed_text_names_the_stage(self):
        for path in (self.staged / PREFIX.lstrip("/")).rglob("*"):
            if path.suffix in (".pc", ".cmake", ".h"):
                self.assertNotIn(str(EMPTY), path.read_text())

    def test_pkg_config_knows_the_version(self):
        self.assertEqual(self.pkg_config("--modversion"), [VERSION])

    def test_an_empty_project_finds_the_shared_library_by_pkg_config(self):
        folder = self.project("pkg-config-shared")
        flags = self.pkg_config("--cflags", "--libs")
        run("cc", folder / "program.c", *flags, "-o", folder / "program")
        lib = self.staged / PREFIX.lstrip("/") / "lib"
        said = run(folder / "program", LD_LIBRARY_PATH=str(lib), DYLD_LIBRARY_PATH=str(lib))
        self.assertIn(SONAME, libraries_of(folder / "program"))
        self.assertEqual(said, "ok\n")

    @unittest.skipIf(IS_MAC, "macOS has no fully static programs")
    def test_an_empty_project_finds_the_static_library_by_pkg_config(self):
        folder = self.project("pkg-config-static")
        flags = self.pkg_config("--static", "--cflags", "--libs")
        run("cc", "-static", folder / "program.c", *flags, "-o", folder / "program")
        self.assertNotIn("NEEDED", libraries_of(folder / "program"))
        self.assertEqual(run(folder / "program"), "ok\n")

    def cmake(self, name, library, version=VERSION):
        folder = self.project(name)
        (folder / "CMakeLists.txt").write_text(CMAKE.format(library=library, version=version))
        build = folder / "build"
        run("cmake", "-S", folder, "-B", build, f"-DCMAKE_PREFIX_PATH={self.prefix}")
        run("cmake", "--build", build)
        needed = libraries_of(build / "program")
        return needed, run(build / "program")

    def test_an_empty_project_finds_the_shared_library_by_find_package(self):
        needed, said = self.cmake("cmake-shared", "ratelimit::ratelimit")
        self.assertIn(SONAME, needed)
        self.assertEqual(said, "ok\n")

    def test_an_empty_project_finds_the_static_library_by_find_package(self):
        needed, said = self.cmake("cmake-static", "ratelimit::ratelimit_static")
        self.assertNotIn("libratelimit", needed)
        self.assertEqual(said, "ok\n")

    def test_find_package_refuses_a_version_that_promises_something_else(self):
        for number, version in enumerate(("0.0.1", "0.99", "99.0")):
            with self.subTest(version=version), self.assertRaisesRegex(AssertionError, "version"):
                self.cmake(f"cmake-version-{number}", "ratelimit::ratelimit", version)

    def test_a_prefix_that_is_not_absolute_is_refused(self):
        with self.assertRaisesRegex(AssertionError, 'PREFIX is "here", must be an absolute path'):
            install(PREFIX="here", DESTDIR=EMPTY / "refused")
        self.assertFalse((EMPTY / "refused").exists())


if __name__ == "__main__":
    unittest.main()
