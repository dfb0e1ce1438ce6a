"""Readers that take one message from a connection, and count its commands. A batch has one command for each key.

The count is None for a message that does not wait for other connections, such as a reply, a login or a commit.
"""

import re
from asyncio import StreamReader
from collections.abc import Awaitable, Callable

Message = tuple[bytes, int | None]
Reader = Callable[[StreamReader], Awaitable[Message]]

POSTGRES_LOCKS = re.compile(rb"pg_advisory_xact_lock\((?:id\)\) FROM unnest\('\{)?([\d,]+)")

# The layouts are those of `Frame` and `Message` in stores/cluster, in postcard's encoding.
VARINT = rb"(?:[\x80-\xff]*[\x00-\x7f])"
DIRECT_HEADER = rb"\x00"
RELAY_HEADER = rb"\x03%b{4}\x01%b{2}" % (VARINT, VARINT)
ASK_OR_UNDO = rb"\x01%b{2}[\x04\x07]" % VARINT
CLUSTER_REQUEST = re.compile(rb"(?:%b|%b)%b" % (DIRECT_HEADER, RELAY_HEADER, ASK_OR_UNDO))


async def read_any(stream: StreamReader) -> Message:
    data = await stream.read(1 << 20)
    if not data:
        raise EOFError
    return data, None


async def read_redis(stream: StreamReader) -> Message:
    parts = [await stream.readuntil()]
    arguments = []
    for _ in range(int(parts[0][1:])):
        header = await stream.readuntil()
        argument = await stream.readexactly(int(header[1:]) + 2)
        parts += [header, argument]
        arguments.append(argument[:-2])
    message = b"".join(parts)
    name = arguments[0].upper()
    if name in (b"EVAL", b"EVALSHA"):
        return message, int(arguments[2])
    return message, 1 if name in (b"GET", b"INCR", b"INCRBY") else None


async def read_postgres(stream: StreamReader) -> Message:
    header = await stream.readexactly(4)
    # After the startup message, a letter precedes the length.
    if header[:1].isalpha():
        header += await stream.readexactly(1)
    body = await stream.readexactly(int.from_bytes(header[-4:], "big") - 4)
    locks = POSTGRES_LOCKS.search(body)
    return header + body, len(locks[1].split(b",")) if locks else None


async def read_cluster(stream: StreamReader) -> Message:
    """Heartbeats cost nothing, but wait behind the requests, as on a saturated link."""
    header = await stream.readexactly(4)
    frame = await stream.readexactly(int.from_bytes(header, "little"))
    return header + frame, 1 if CLUSTER_REQUEST.match(frame) else 0


def is_introduction_of(frame: bytes, address: str) -> bool:
    """Returns whether the first frame of a cluster's connection announces this loopback address."""
    port = int(address.removeprefix("127.0.0.1:"))
    encoded = [127, 0, 0, 1]
    while port >= 128:
        port, low_bits = divmod(port, 128)
        encoded.append(128 + low_bits)
    return bytes([*encoded, port]) in frame


async def read_http(stream: StreamReader) -> Message:
    """Returns only the body."""
    headers = await stream.readuntil(b"\r\n\r\n")
    [length] = re.findall(rb"(?i)content-length: (\d+)", headers)
    return await stream.readexactly(int(length)), 1
