"""Servers on loopback that pass a store's traffic through its bottleneck."""

import asyncio
import math
from asyncio import StreamReader, StreamWriter
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, closing, suppress

from bottleneck import Bottleneck, sleep_until
from protocols import Reader, is_introduction_of, read_any, read_cluster, read_http


async def forward(
    bottleneck: Bottleneck, read: Reader, source: StreamReader, target: StreamWriter, latency_s: float = 0
) -> None:
    in_transit: asyncio.Queue[tuple[float, bytes] | None] = asyncio.Queue()

    async def receive() -> None:
        with suppress(EOFError, ConnectionError):
            while True:
                message, commands = await read(source)
                in_transit.put_nowait((bottleneck.enqueue(message, commands) + latency_s, message))
        in_transit.put_nowait(None)

    async def deliver() -> None:
        while entry := await in_transit.get():
            due_s, message = entry
            await sleep_until(due_s)
            if not target.is_closing():
                target.write(message)

    with closing(target):
        await asyncio.gather(receive(), deliver())


class Proxies:
    def __init__(self, bottleneck: Bottleneck, stack: AsyncExitStack) -> None:
        self.bottleneck = bottleneck
        self._stack = stack

    async def start(self, port: int, read: Reader, latency_s: float = 0) -> str:
        """Starts a proxy for a port, and returns its address."""

        async def serve(from_client: StreamReader, to_client: StreamWriter) -> None:
            from_server, to_server = await asyncio.open_connection("127.0.0.1", port)
            await asyncio.gather(
                forward(self.bottleneck, read, from_client, to_server, latency_s),
                forward(self.bottleneck, read_any, from_server, to_client),
            )

        return await self._listen(serve)

    async def start_for_follower(self, port: int, leader: str) -> str:
        """Starts a proxy for a cluster member. It limits only the connections that the leader dials."""

        async def serve(from_peer: StreamReader, to_peer: StreamWriter) -> None:
            introduction, _ = await read_cluster(from_peer)
            bottleneck = self.bottleneck if is_introduction_of(introduction, leader) else Bottleneck(math.inf)
            from_member, to_member = await asyncio.open_connection("127.0.0.1", port)
            to_member.write(introduction)
            await asyncio.gather(
                forward(bottleneck, read_any, from_peer, to_member),
                forward(bottleneck, read_cluster, from_member, to_peer),
            )

        return await self._listen(serve)

    async def start_gate(self) -> str:
        """Starts an HTTP server that responds when a request has passed the bottleneck, and returns its address."""

        async def serve(requests: StreamReader, responses: StreamWriter) -> None:
            while True:
                body, commands = await read_http(requests)
                await sleep_until(self.bottleneck.enqueue(body, commands))
                responses.write(b"HTTP/1.1 204 No Content\r\n\r\n")

        return await self._listen(serve)

    async def _listen(self, serve: Callable[[StreamReader, StreamWriter], Awaitable[None]]) -> str:
        async def accept(reader: StreamReader, writer: StreamWriter) -> None:
            # asyncio would log the cancellation of each connection that is open at the end of a cell.
            with closing(writer), suppress(EOFError, ConnectionError, asyncio.CancelledError):
                await serve(reader, writer)

        server = await asyncio.start_server(accept, "127.0.0.1", 0)
        self._stack.callback(server.close)
        return f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
