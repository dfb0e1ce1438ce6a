"""Calls the mock until its input closes: `client.py API_URL REDIS_URL NAME IN_FLIGHT`."""

import asyncio
import os
import sys
import threading
from contextlib import suppress

import openai
import ratelimit
from ratelimit.httpx import AsyncPacedTransport

api_url, redis_url, name, in_flight = sys.argv[1:]
limiter = ratelimit.shared("bucket 2 + 100/s", name=name, store=redis_url, on_store_error="local")
http_client = openai.DefaultAsyncHttpxClient(transport=AsyncPacedTransport(limiter, timeout=30))
client = openai.AsyncOpenAI(base_url=api_url, api_key="mock", http_client=http_client)


async def work() -> None:
    while True:
        # The mock counts the 429s, also those that outlast the SDK's retries.
        with suppress(openai.RateLimitError):
            await client.chat.completions.create(model="mock", messages=[{"role": "user", "content": "hello"}])


async def main() -> None:
    await limiter.aready()
    _ = client.chat.completions  # The SDK imports it on first use.
    print("ready", flush=True)
    sys.stdin.readline()
    threading.Thread(target=lambda: (sys.stdin.read(), os._exit(0)), daemon=True).start()
    await asyncio.gather(*(work() for _ in range(int(in_flight))))


asyncio.run(main())
