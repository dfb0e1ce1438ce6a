"""Tests the Java library: its own tests, and a program outside the checkout that uses the installed jar."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import zipfile
from pathlib import Path
from xml.etree import ElementTree

sys.path.append(str(Path(__file__).resolve().parents[2] / "scripts"))
import manual

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
BUILT = ROOT / os.environ.get("RATELIMIT_BUILT", "target/debug")
LOCAL = TARGET / "java" / "repository"
VERSION = re.search(r'^version = "(.*)"$', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)[1]
JAR = LOCAL / f"ratelimit/ratelimit/{VERSION}/ratelimit-{VERSION}.jar"
JAVA_21 = TARGET / "tools/jdk21/bin/java"
POM = ElementTree.parse(HERE / "pom.xml")

# Debian's packages are a repository for Maven. Without them Maven uses its own settings.
DEBIAN = Path("/usr/share/maven-repo")
SETTINGS = f"""
<settings>
  <mirrors><mirror><id>debian</id><mirrorOf>*</mirrorOf><url>file://{DEBIAN}</url></mirror></mirrors>
</settings>
"""

PROJECT = f"""
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>com.example</groupId>
  <artifactId>program</artifactId>
  <version>1</version>
  <properties>
    <maven.compiler.release>17</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <jna.version>{POM.findtext(".//{*}jna.version")}</jna.version>
    <servlet.version>{POM.findtext(".//{*}servlet.version")}</servlet.version>
  </properties>
  <!-- A property on the command line does not reach the installed jar's pom.xml. -->
  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>net.java.dev.jna</groupId><artifactId>jna</artifactId><version>${{jna.version}}</version>
      </dependency>
    </dependencies>
  </dependencyManagement>
  <dependencies>
    <dependency>
      <groupId>ratelimit</groupId><artifactId>ratelimit</artifactId><version>{VERSION}</version>
    </dependency>
    <dependency>
      <groupId>jakarta.servlet</groupId><artifactId>jakarta.servlet-api</artifactId>
      <version>${{servlet.version}}</version>
    </dependency>
  </dependencies>
</project>
"""
IMPORTS = [
    *["jakarta.servlet.*", "jakarta.servlet.http.*", "java.io.IOException", "java.nio.file.Path"],
    *["java.time.*", "java.util.*", "ratelimit.*", "ratelimit.web.*"],
]


def run(*command: str | Path, cwd: Path = HERE) -> str:
    """Runs a command and returns its output. If it fails, so does the test."""
    done = subprocess.run([str(part) for part in command], cwd=cwd, capture_output=True, text=True)
    if done.returncode != 0:
        raise AssertionError(f"{command} ends with status {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def debian_versions() -> dict[str, str]:
    """Returns a value for each version property of pom.xml: the newest version that this Debian has."""
    versions = {}
    for artifact in POM.findall(".//{*}dependency") + POM.findall(".//{*}plugin"):
        group, name, version = (artifact.findtext(f"{{*}}{tag}", "") for tag in ("groupId", "artifactId", "version"))
        directory = DEBIAN / group.replace(".", "/") / name
        # The others are aliases, such as "debian" and "2.x".
        numbered = [each.name for each in directory.iterdir() if re.fullmatch(r"[\d.]+", each.name)]
        versions[version.strip("${}")] = max(numbered, key=lambda each: [int(part) for part in each.split(".")])
    return versions


def maven(*arguments: str, cwd: Path = HERE) -> str:
    command = ["mvn", "--batch-mode", f"-Dmaven.repo.local={LOCAL}"]
    if (DEBIAN / "net/java/dev/jna/jna").exists():
        settings = TARGET / "java" / "settings.xml"
        settings.write_text(SETTINGS)
        command += ["--settings", str(settings)]
        command += [f"-D{name}={version}" for name, version in debian_versions().items()]
    return run(*command, *arguments, cwd=cwd)


def programs(blocks: list[str]) -> dict[str, str]:
    """Returns each block with a `main`, and one program from the rest. Its web blocks are compiled but not run."""
    whole = {re.findall(r"class (\w+)", block)[0]: block for block in blocks if "void main(" in block}
    parts = [block for block in blocks if block not in whole.values()]
    body = "\n".join(block for block in parts if "context." not in block)
    # RateLimitFilterTest runs these in Tomcat.
    setup = "\n".join(block for block in parts if "context." in block)
    web = "\n".join(["class Web {", "void run(ServletContext context) {", setup, "} }"])
    imports = "\n".join(f"import {name};" for name in IMPORTS)
    main = f"class Examples {{ public static void main(String[] arguments) throws Exception {{\n{body}}} }}"
    return {**whole, "Examples": f"{imports}\n{main}\n{web}\n"}


def members(listing: str) -> set[tuple[str, str]]:
    """Returns each class in the output of javap with each of its interfaces and members."""
    classes = re.findall(r"^(public [^\n]*?)(?: implements ([^\n]*))? \{\n(.*?)^\}", listing, re.MULTILINE | re.DOTALL)
    return {
        (head, member.strip())
        for head, interfaces, body in classes
        for member in [*interfaces.split(","), *body.splitlines()]
        if member
    }


class Pom(unittest.TestCase):
    def test_each_profile_files_the_library_under_its_own_architecture(self) -> None:
        profiles = POM.findall(".//{*}profile")
        found = {each.findtext(".//{*}library.platform"): each.findtext(".//{*}arch") for each in profiles}
        # The values are Java's os.arch, which has two names for x86-64.
        expected = {f"{system}-aarch64": "aarch64" for system in ("linux", "darwin", "win32")}
        self.assertEqual(found, {**expected, "darwin-x86-64": "x86_64", "win32-x86-64": "amd64"})


class JavaLibrary(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        """Runs the library's own tests, and installs the jar."""
        (TARGET / "java").mkdir(parents=True, exist_ok=True)
        command = [sys.executable, ROOT / "scripts/postgres.py"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as postgres:
            url = postgres.stdout.readline().strip()
            assert url, "PostgreSQL did not start"
            output = maven(f"-Dlibrary.folder={BUILT}", f"-Dtest.postgres={url}", "install")
        print(re.findall(r"Tests run: .*", output)[-1])

    def test_virtual_threads_are_not_pinned_on_jdk_21(self) -> None:
        if not JAVA_21.exists():
            print("NOT RUN: the tests of virtual threads, which need JDK 21: make tools FOR=test-java")
            self.skipTest("JDK 21 is missing")
        one_carrier = "-Djdk.virtualThreadScheduler.parallelism=1 -Djdk.virtualThreadScheduler.maxPoolSize=1"
        options = [f"-Djvm={JAVA_21}", f"-DargLine={one_carrier}", "-Dtest=VirtualThreads*Test"]
        output = maven(f"-Dlibrary.folder={BUILT}", *options, "surefire:test")
        summary = re.findall(r"Tests run: .*", output)[-1]
        self.assertRegex(summary, r"Tests run: [1-9].* Skipped: 0")
        print(f"JDK 21: {summary}")

    def test_every_released_member_has_its_signature(self) -> None:
        released = (ROOT / "tests/released/java/signatures.txt").read_text()
        names = re.findall(r"^public .*?(?:class|interface) (\S+)", released, re.MULTILINE)
        self.assertGreater(len(members(released)), 150)
        today = run("javap", "-public", "-constants", "-cp", JAR, *names)
        self.assertEqual(members(released) - members(today), set())

    def test_the_jar_has_the_licenses(self) -> None:
        with zipfile.ZipFile(JAR) as jar:
            for name in ("LICENSE-APACHE", "LICENSE-MIT", "LICENSE-THIRD-PARTY"):
                self.assertEqual(jar.read(f"META-INF/{name}"), (ROOT / name).read_bytes())

    def test_a_program_uses_the_installed_jar(self) -> None:
        folder = Path(tempfile.mkdtemp(prefix="ratelimit-java-"))
        self.addCleanup(shutil.rmtree, folder)
        sources = folder / "src/main/java"
        sources.mkdir(parents=True)
        (folder / "pom.xml").write_text(PROJECT)
        examples = programs([fence.code for page in manual.pages("docs") for fence in page.fences("java")])
        for name, text in examples.items():
            (sources / f"{name}.java").write_text(text)
        maven("compile", cwd=folder)

        [jna] = LOCAL.glob("net/java/dev/jna/jna/*/jna-*.jar")
        classes = f"{folder}/target/classes:{jna}"
        printed = {name: run("java", "-cp", f"{classes}:{JAR}", name, cwd=folder) for name in examples}
        self.assertEqual(printed["First"], "ok, 4 left\n")

        # Without a library in the jar, the installed one is found.
        bare = folder / "bare.jar"
        with zipfile.ZipFile(JAR) as full, zipfile.ZipFile(bare, "w") as copy:
            for name in full.namelist():
                if not name.endswith(".so"):
                    copy.writestr(name, full.read(name))
        command = ["java", "-cp", f"{classes}:{bare}"]
        with self.assertRaisesRegex(AssertionError, "UnsatisfiedLinkError"):
            run(*command, "First", cwd=folder)
        path = f"-Djna.library.path={BUILT}"
        self.assertEqual(run(*command, path, "First", cwd=folder), "ok, 4 left\n")


if __name__ == "__main__":
    unittest.main()
