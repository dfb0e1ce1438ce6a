"""Retries a denied request once, after the wait that the server asks for in seconds."""

import time

import httpx


def get_with_retry(client: httpx.Client, url: str) -> httpx.Response:
    response = client.get(url)
    # A denial has no Retry-After if waiting never helps, as when the request costs more than the whole limit.
    if response.status_code == 429 and "retry-after" in response.headers:
        time.sleep(int(response.headers["retry-after"]))
        response = client.get(url)
    return response
