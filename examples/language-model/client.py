"""Calls a language model API within its request and token limits, from any number of processes.

python mock_api.py 8000 &
API=http://127.0.0.1:8000 REDIS_URL=redis://localhost python client.py 'one prompt' 'another one'
"""

import os
import sys

import httpx

import ratelimit

MODEL, ESTIMATE = "small", 4000
# If Redis fails, each process keeps limiting by itself.
URL = os.environ["REDIS_URL"]
requests = ratelimit.shared("bucket 600/minute", name="model-requests", store=URL, on_store_error="local")
tokens = ratelimit.shared("bucket 60000/minute", name="model-tokens", store=URL, on_store_error="local")
api = httpx.Client(base_url=os.environ["API"], timeout=60)


def ask(prompt: str) -> str:
    while True:
        held = ratelimit.consume_all((requests, MODEL), (tokens, MODEL, ESTIMATE), timeout=60)
        if held.refusal is not None:
            raise ratelimit.RateLimited(held.refusal, MODEL)
        response = api.post("/chat", json={"prompt": prompt})
        if response.status_code != 429:
            answer = response.raise_for_status().json()
            tokens.settle(MODEL, held.decisions[1], answer["usage"]["total_tokens"])
            return str(answer["text"])
        # Pause every process, not only the one that received the 429.
        requests.block(MODEL, seconds=max(1, float(response.headers["retry-after"])))
        tokens.settle(MODEL, held.decisions[1], 0)


if __name__ == "__main__":
    for prompt in sys.argv[1:]:
        print(ask(prompt), flush=True)
