"""The paced HTTP clients, as a program with strict types uses them."""

import httpx
import httpx2
import requests
from ratelimit import Limiter, shared
from ratelimit.httpx import AsyncPacedTransport, PacedTransport
from ratelimit.requests import PacedAdapter

near, far = Limiter("5/second"), shared("5/second", name="pacing", store="memory://")

inner = httpx.MockTransport(lambda _: httpx.Response(204))
paced = PacedTransport(near, timeout=1.5, key=lambda request: request.url.host, cost=2, max_pause_ms=1, transport=inner)
with httpx.Client(transport=paced) as client:
    assert client.get("https://api.example.com").status_code == 204
httpx2.Client(transport=PacedTransport(far, timeout=None, transport=httpx2.HTTPTransport())).close()
httpx.AsyncClient(
    transport=AsyncPacedTransport(far, timeout=1, key="a", cost=lambda _: 1, max_pause_ms=0, transport=inner)
)
httpx2.AsyncClient(transport=AsyncPacedTransport(near, timeout=None))

with requests.Session() as session:
    adapter = requests.adapters.HTTPAdapter()
    session.mount("https://", PacedAdapter(near, timeout=1, key="a", cost=lambda _: 1, max_pause_ms=1, adapter=adapter))

with httpx.Client(transport=PacedTransport(Limiter("0/day"), timeout=0, cost=lambda _: 0, transport=inner)) as client:
    assert client.get("https://api.example.com").status_code == 204
