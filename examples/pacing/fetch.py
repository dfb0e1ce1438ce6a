"""Calls an API from many tasks, never faster than its limit.

    pip install httpx
    python fetch.py https://api.example.com/items/1 https://api.example.com/items/2

The API allows a burst of 10 requests, then 20 per second. Tasks wait for permits in FIFO order.
"""

import asyncio
import sys

import httpx

from ratelimit import Limiter

API = Limiter("bucket 10 + 20/s")


async def fetch(client: httpx.AsyncClient, url: str) -> httpx.Response:
    """Sends a request when the limit allows it. Raises RateLimited if that takes over 30 seconds."""
    async with API.slot(httpx.URL(url).host, timeout=30):
        return await client.get(url)


async def main(urls: list[str]) -> None:
    """Fetches all URLs concurrently."""
    async with httpx.AsyncClient() as client:
        for response in await asyncio.gather(*(fetch(client, url) for url in urls)):
            print(response.status_code, response.url)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1:]))
