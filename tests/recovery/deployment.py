"""Starts what a cell needs: a real server, a proxy in front of it, and the workers."""

import math
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path

import postgres
import redis_server
from bottleneck import Bottleneck
from cells import Cell
from ports import free_port
from protocols import read_cluster, read_postgres, read_redis
from proxy import Proxies
from workers import Worker

FAR_LATENCY_S = 0.1


async def deploy(cell: Cell, checkout: Path, stack: AsyncExitStack) -> tuple[Bottleneck, list[Worker]]:
    server = cell.store.server
    is_far = server == "postgres_far"
    bottleneck = Bottleneck(math.inf if is_far else cell.store.commands_per_s)
    proxies = Proxies(bottleneck, stack)
    settings = {"store": cell.store_name, "on_store_error": cell.on_store_error, "job_ms": cell.limit.job_ms}
    start_worker = partial(Worker.start, cell.store.worker, checkout, stack, settles=cell.limit.settles, **settings)

    if server == "gate":
        return bottleneck, [await start_worker(gate=await proxies.start_gate(), isolates=cell.processes)]

    if server == "cluster":
        # The first member leads, and gets no calls. Its link is the bottleneck.
        members = []
        peers: list[str] = []
        for _ in range(1 + cell.processes):
            port = free_port()
            if peers:
                address = await proxies.start_for_follower(port, leader=peers[0])
            else:
                address = await proxies.start(port, read_cluster)
            members.append(await start_worker(peers=peers, listen=f"127.0.0.1:{port}", announce=address))
            peers.append(address)
        return bottleneck, members[1:]

    if server == "redis":
        redis = stack.enter_context(redis_server.running())
        url = f"redis://{await proxies.start(redis.port, read_redis)}"
    else:
        database = stack.enter_context(postgres.running("fsync=off"))
        address = await proxies.start(database.port, read_postgres, latency_s=FAR_LATENCY_S if is_far else 0)
        url = database.url.replace(f"127.0.0.1:{database.port}", address) + "?sslmode=disable"
    return bottleneck, [await start_worker(url=url) for _ in range(cell.processes)]
