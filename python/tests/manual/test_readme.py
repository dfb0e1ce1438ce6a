"""The README's first example does what the README says, and its installs from a checkout name what is there."""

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
    command = manual.page("README.md").section("Install").inline("pip install CHECKOUT")
    assert manual.page("docs/quickstart/python.md").inline("pip install CHECKOUT") == f"{command} fastapi uvicorn"
    project = manual.ROOT / command.removeprefix("pip install CHECKOUT/") / "pyproject.toml"
    assert '\nname = "ratelimit-rs"\n' in project.read_text("utf-8")


@pytest.mark.skipif(os.name != "posix" or not shutil.which("make"), reason="NOT RUN: needs make and a POSIX shell")
def test_npm_finds_the_archive_where_the_readme_and_the_quick_start_say():
    install, quick_start = manual.page("README.md").section("Install"), manual.page("docs/quickstart/javascript.md")
    make, archives = quick_start.inline("make "), quick_start.inline("CHECKOUT/")
    assert install.inline("make npm") == make
    assert install.inline("npm install CHECKOUT") == f"npm install {archives}"
    # Without the variables of the test run, such as another target directory.
    plan = subprocess.check_output(
        [*make.split(), "--dry-run"], cwd=manual.ROOT, env={"PATH": os.environ["PATH"]}, text=True
    )
    directory = re.search(r'main\.mjs archive "(.*)"', plan)[1]
    assert manual.ROOT / directory / "*.tgz" == manual.ROOT / archives.removeprefix("CHECKOUT/")
