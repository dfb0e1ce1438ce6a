"""Calls the mock until its input closes, then prints how many calls failed: `client.py VENDOR API_URL [REDIS_URL]`.

With a Redis URL it is paced, with the options of the guide's recipe.
"""

import asyncio
import json
import os
import random
import sys
from importlib import import_module
from typing import Any

import ratelimit
from ratelimit.httpx import AsyncPacedTransport

IN_FLIGHT = 16

vendor, api_url, *stores = sys.argv[1:]
sdk = import_module(vendor)
failed = 0


def model_of(request: Any) -> str:
    return f"{request.url} {json.loads(request.content)['model']}"


async def work(calls: Any) -> None:
    global failed
    messages = [{"role": "user", "content": "hello"}]
    while True:
        try:
            await calls.create(model="mock", messages=messages, max_tokens=random.randint(100, 300))
        except (sdk.APIError, ratelimit.RateLimited):
            failed += 1


async def main() -> None:
    options: dict[str, Any] = {"base_url": api_url, "api_key": "mock"}
    for store in stores:
        limiter = ratelimit.shared("bucket 2 + 100/second", name="calls", store=store)
        await limiter.aready()
        transport = AsyncPacedTransport(limiter, key=model_of, max_pause_ms=60_000, timeout=90)
        options["http_client"] = sdk.DefaultAsyncHttpxClient(transport=transport)
    is_openai = vendor == "openai"
    calls = sdk.AsyncOpenAI(**options).chat.completions if is_openai else sdk.AsyncAnthropic(**options).messages
    print("ready", flush=True)
    sys.stdin.readline()
    tasks = [asyncio.create_task(work(calls)) for _ in range(IN_FLIGHT)]
    await asyncio.to_thread(sys.stdin.read)
    for task in filter(asyncio.Task.done, tasks):
        task.result()
    print(failed, flush=True)
    os._exit(0)


asyncio.run(main())
