"""The README's first example does what the README says, and its install commands name our packages."""

import json
import os
import re
import shutil
import subprocess

import manual
import pytest
from fastapi.testclient import TestClient

from ratelimit.testing import use_clock


def test_each_client_ip_gets_100_requests_in_any_minute_and_then_a_429(monkeypatch, manual_clock):
    monkeypatch.delenv("LIMITS", raising=False)
    example, names = manual.page("README.md").fences()[0].code, {}
    exec(example, names)
    app = names["app"]
    with use_clock(manual_clock), TestClient(app, client=("203.0.113.7", 4711)) as client:
        # Here a fixed window would have only 15 seconds left.
        manual_clock.set(45_000)
        assert [client.get("/").status_code for _ in range(100)] == [200] * 100
        denial = client.get("/")
        assert (denial.status_code, denial.headers["Retry-After"]) == (429, "60")
        assert TestClient(app, client=("203.0.113.8", 4711)).get("/").status_code == 200
        manual_clock.advance(60_000)
        assert client.get("/").status_code == 200


def test_pip_finds_the_package_where_the_readme_and_the_quick_start_say():
    install, quick_start = manual.page("README.md").section("Install"), manual.page("docs/quickstart/python.md")
    in_readme = re.findall(r"`pip install ([^`]+)`", install.text)
    in_quick_start = re.findall(r"pip install (\S+) fastapi uvicorn", quick_start.text)
    in_install_page = re.findall(r"(?m)^pip install (.+)", manual.page("docs/install.md").section("Python").block("sh"))
    assert in_readme[0] == in_quick_start[0] == in_install_page[0]
    assert '\nname = "ratelimit-rs"\n' in (manual.ROOT / "python/pyproject.toml").read_text("utf-8")
    # A page may install from the registry, from git or from a checkout.
    packages = {*in_readme, *in_quick_start, *in_install_page}
    assert packages <= {"ratelimit-rs", '"git+URL#subdirectory=python"', '"$CHECKOUT/python"'}


def test_npm_finds_the_package_where_the_readme_and_the_quick_start_say():
    install, quick_start = manual.page("README.md").section("Install"), manual.page("docs/quickstart/javascript.md")
    build, command = install.inline('make -C "$CHECKOUT" npm').split(" && ")
    assert quick_start.section("Install").block("sh").splitlines()[-2:] == [build, f"{command} express"]
    on_install_page = manual.page("docs/install.md").section("JavaScript")
    assert build in on_install_page.inlines("make ")
    assert command in on_install_page.inlines("npm install ")


def test_the_readme_has_no_url_to_fill_in():
    assert not re.search(r"git\+URL|--git URL", manual.page("README.md").text)


def test_the_comparison_names_the_versions_that_are_tested():
    tested = {}
    for name in ("python/requirements-all.txt", "benches/requirements.txt"):
        tested |= re.findall(r"(?m)^([\w-]+)==(\S+)", (manual.ROOT / name).read_text("utf-8"))
    for directory in ("benches/javascript", "node/test/runtimes", "tests/peers/javascript"):
        package = json.loads((manual.ROOT / directory / "package.json").read_text("utf-8"))
        tested |= package.get("dependencies", {}) | package.get("devDependencies", {})
    named = re.findall(r"`?([@\w/-]+)`? (\d+\.\d+\.\d+)", manual.page("docs/comparison.md").text.lower())
    compared = {name: version for name, version in named if name in tested}
    assert len(compared) >= 12
    assert compared == {name: tested[name] for name in compared}


@pytest.mark.skipif(os.name != "posix" or not shutil.which("make"), reason="NOT RUN: needs make and a POSIX shell")
def test_npm_finds_the_archive_where_the_pages_say():
    # Without the variables of the test run, such as another target directory.
    plan = subprocess.check_output(
        ["make", "npm", "--dry-run"], cwd=manual.ROOT, env={"PATH": os.environ["PATH"]}, text=True
    )
    directory = re.search(r'main\.mjs archive "(.*)"', plan)[1]
    found = [(page, path) for page in manual.pages() for path in re.findall(r"CHECKOUT\"?/([^\s`]+\.tgz)", page.text)]
    assert "README.md" in {page.name for page, _ in found}
    for page, path in found:
        assert re.search(r'\bmake (-C "\$CHECKOUT" )?npm\b', page.text), page.name
        assert manual.ROOT / path == manual.ROOT / directory / "*.tgz", page.name
