"""Makes the calls that ledger.py sends: ledger_worker.py LIBRARY URL LIMIT... It exits when its input ends."""

import asyncio
import json
import sys
import time
from urllib.parse import urlsplit

import ratelimit
import redis

LIBRARY, URL, *POLICIES = sys.argv[1:]


def open_client() -> redis.Redis:
    """Avoids `from_url`, whose connections lack the retries that the constructor has by default."""
    url = urlsplit(URL)
    if url.scheme == "unix":
        return redis.Redis(unix_socket_path=url.path)
    assert url.hostname and url.port
    return redis.Redis(host=url.hostname, port=url.port)


client = open_client() if LIBRARY == "redis-py" else None
store = ratelimit.redis_through(client.execute_command) if client else URL
limits = [ratelimit.shared(policy, name=f"limit-{index}", store=store) for index, policy in enumerate(POLICIES)]
decisions: dict[int, ratelimit.Decision] = {}


async def call(number: int, verb: str, index: int, key: str, cost: int, of: int) -> None:
    limit, reply = limits[index], {"number": number, "began_s": time.time()}
    if verb == "ready":
        await limit.aready(60)
    elif verb == "settle":
        await limit.asettle(key, decisions.pop(of), cost)
    elif verb == "refund":
        await limit.arefund(key, decisions.pop(of))
    else:
        made = decisions[number] = await (limit.acheck(key, cost=cost) if verb == "check" else limit.acharge(key, cost))
        reply.update(allowed=made.allowed, degraded=made.degraded)
    reply.update(ended_s=time.time())
    print(json.dumps(reply), flush=True)


async def main() -> None:
    calls, lines = [], asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    async for line in lines:
        calls.append(asyncio.create_task(call(*json.loads(line))))
    await asyncio.gather(*calls)
    if client:
        # Only with a built-in client does the exit send the queued writes.
        await asyncio.gather(*(limit.aready(60) for limit in limits))
        client.close()


asyncio.run(main())
