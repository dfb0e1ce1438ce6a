"""The README's first example does what the README says."""

import manual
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
