"""OpenAI's requests, chunks and errors for the gateway in docs/guides/ai.md, and a stand-in for its provider.

To call OpenAI, run `pip install openai`, set `OPENAI_API_KEY`, and replace `model` with:

    import openai

    client = openai.AsyncOpenAI(max_retries=0)  # Your customers' SDKs retry.

    @asynccontextmanager
    async def model(body: dict[str, Any]) -> AsyncGenerator[AsyncIterator[Chunk], None]:
        async with await client.chat.completions.create(**body) as stream:
            yield (chunk.to_dict() async for chunk in stream)
"""

import asyncio
import json
import time
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, Literal

from fastapi import Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel, ConfigDict, Field, model_validator

from ratelimit import Decision

Chunk = dict[str, Any]


class Strict(BaseModel):
    """Rejects the properties that the gateway would not pass on, such as `tools`."""

    model_config = ConfigDict(extra="forbid")

    @model_validator(mode="before")
    @classmethod
    def drop_empty(cls, data: object) -> object:
        """A reply that an SDK sends back has properties such as `refusal: null` and `annotations: []`."""
        if not isinstance(data, dict):
            return data
        return {name: value for name, value in data.items() if value not in (None, [])}


class Message(Strict):
    role: Literal["system", "developer", "user", "assistant"]
    content: str


class StreamOptions(Strict):
    include_usage: bool = False


class Chat(Strict):
    model: str  # Restrict this to the models that you sell.
    messages: list[Message]
    stream: Literal[True]
    stream_options: StreamOptions = StreamOptions()
    temperature: float | None = Field(default=None, ge=0, le=2)
    max_completion_tokens: int | None = Field(default=None, ge=1, le=4096)
    max_tokens: int = Field(default=500, ge=1, le=4096)  # The deprecated name

    def prompt_tokens(self) -> int:
        return sum(count_tokens(message.content) for message in self.messages)

    def max_reply_tokens(self) -> int:
        return self.max_completion_tokens or self.max_tokens

    def for_provider(self) -> dict[str, Any]:
        return self.model_dump(exclude={"max_tokens"}, exclude_none=True) | {
            # Without this, a reply can cost more than was reserved. It also caps the reasoning tokens.
            "max_completion_tokens": self.max_reply_tokens(),
            "stream_options": {"include_usage": True},
        }

    def event(self, chunk: Chunk) -> str:
        """Passes a chunk on. The usage chunk has no choices, which breaks a client that did not ask for it."""
        if chunk["choices"] or self.stream_options.include_usage:
            return f"data: {json.dumps(chunk)}\n\n"
        return ""


def count_tokens(text: str) -> int:
    """Stands in for your tokenizer."""
    return len(text.split())


def text_tokens(chunk: Chunk) -> int:
    return sum(count_tokens(choice["delta"].get("content") or "") for choice in chunk["choices"])


def denied(_request: Request, decision: Decision) -> JSONResponse:
    """Returns an OpenAI error. Without `x-should-retry`, version 6 of the Node.js SDK would sleep until next month."""
    if decision.retry_after is None:
        code, message = "request_too_large", "Request too large for your plan."
    elif decision.retry_after > 60:
        code, message = "insufficient_quota", "Not enough tokens left in your quota."
    else:
        code, message = "rate_limit_exceeded", "Rate limit reached."
    headers = {"x-should-retry": "true" if code == "rate_limit_exceeded" else "false"}
    return JSONResponse({"error": {"message": message, "type": code, "code": code}}, 429, headers)


@asynccontextmanager
async def model(body: dict[str, Any]) -> AsyncGenerator[AsyncIterator[Chunk], None]:
    """Stands in for your provider. It replies with 20 words, and bills 100 hidden reasoning tokens too."""
    words = min(20, body["max_completion_tokens"])
    reply = min(words + 100, body["max_completion_tokens"])
    prompt = sum(count_tokens(message["content"]) for message in body["messages"])
    common = {
        "id": "chatcmpl-1",
        "object": "chat.completion.chunk",
        "created": int(time.time()),
        "model": body["model"],
    }

    def chunk(finish_reason: str | None = None, **delta: str) -> Chunk:
        return common | {"choices": [{"index": 0, "delta": delta, "finish_reason": finish_reason}], "usage": None}

    async def chunks() -> AsyncIterator[Chunk]:
        yield chunk(role="assistant", content="")
        for _ in range(words):
            yield await asyncio.sleep(0.1, chunk(content="word "))
        yield chunk("stop" if reply == 120 else "length")
        usage = {"prompt_tokens": prompt, "completion_tokens": reply, "total_tokens": prompt + reply}
        yield common | {"choices": [], "usage": usage}

    yield chunks()
