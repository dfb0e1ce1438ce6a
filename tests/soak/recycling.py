"""Recycles workers through a store while some keys stay busy, and checks that nothing grows with their number."""

import asyncio
import sys
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import bounds
import postgres
import redis
import redis_server
from ports import free_port
from programs import Program

STORES = ("folder", "redis", "postgres", "cluster")
# Only the quota and the catalog outlive this. Among all keys, one that each worker leaves behind would hardly show.
LONG_LIFE_MS = 600_000

Sizes = dict[str, int]


def sizes_of_directory(directory: Path) -> Sizes:
    files = list(directory.iterdir())
    return {"files": len(files), "KiB": sum(file.stat().st_size for file in files) // 1024}


def sizes_of_redis(client: redis.Redis) -> Sizes:
    info = client.info()
    keys = set(client.scan_iter(count=1000))
    never = -1
    return {
        "keys": client.dbsize(),
        "long-lived keys": sum(ttl_ms == never or ttl_ms > LONG_LIFE_MS for ttl_ms in map(client.pttl, keys)),
        "KiB": sum(client.memory_usage(key, samples=0) or 0 for key in keys) // 1024,
        "scripts": info["number_of_cached_scripts"],
        "connections": info["connected_clients"],
    }


def sizes_of_postgres(server: postgres.Server) -> Sizes:
    tables_and_indexes = "pg_class WHERE relnamespace = 'ratelimit'::regnamespace"
    later_ms = f"extract(epoch FROM now()) * 1000 + {LONG_LIFE_MS}"
    expiries = "SELECT expires_ms FROM ratelimit.records_v1 UNION ALL SELECT expires_ms FROM ratelimit.catalog_v1"
    queries = {
        "rows": f"SELECT count(*) FROM ({expiries}) AS expiries",
        "long-lived rows": f"SELECT count(*) FROM ({expiries}) AS expiries WHERE expires_ms > {later_ms}",
        "KiB": f"SELECT sum(pg_table_size(oid))::bigint / 1024 FROM {tables_and_indexes}",
        "connections": "SELECT count(*) FROM pg_stat_activity WHERE client_addr IS NOT NULL",
    }
    return dict(zip(queries, map(int, server.sql(";".join(queries.values())).split()), strict=True))


def open_store(store: str, folder: Path, running: ExitStack) -> tuple[str, Callable[[], Sizes]]:
    """Returns the store's URL, and a function that measures it."""
    if store == "folder":
        return (folder / "limits").as_uri(), lambda: sizes_of_directory(folder / "limits")
    if store == "redis":
        url = running.enter_context(redis_server.running()).url
        client = running.enter_context(redis.Redis.from_url(url))
        return url, lambda: sizes_of_redis(client)
    if store == "postgres":
        # With a vacuum only once a minute, the table would take longer than the run to reach its final size.
        server = running.enter_context(postgres.running("fsync=off", "autovacuum_naptime=10"))
        return server.url, lambda: sizes_of_postgres(server)
    # Members go on dialling the port of a killed worker, which a member of another cluster may get. The name keeps the
    # two from merging. A cluster's size is the memory of its members.
    address = f"127.0.0.1:{free_port()}"
    return f"cluster://{address}?listen={address}&name={folder.parent.name}", dict


async def measure(store: str, folder: Path, workers: int) -> list[bounds.Level]:
    """Recycles the workers. Raises RuntimeError if a process fails."""
    folder.mkdir()
    used: dict[tuple[str, str], list[int]] = defaultdict(list)
    sizes: dict[str, list[int]] = defaultdict(list)
    with ExitStack() as running:
        url, measure_store = open_store(store, folder, running)
        script = str(Path(__file__).resolve().with_name("recycled.py"))
        programs = [
            Program("keeper", folder, [sys.executable, script, "keeper", url]),
            Program("master", folder, [sys.executable, script, "master", url, str(workers)]),
        ]
        for program in programs:
            running.callback(program.kill)
            await program.start()
        while "recycled" not in (folder / "master.log").read_text():
            for program in programs:
                for name, value in zip(bounds.GROWTH, program.resources(), strict=True):
                    used[program.role, name].append(value)
            for name, value in (await asyncio.to_thread(measure_store)).items():
                sizes[name].append(value)
            await asyncio.sleep(2)
        for program in reversed(programs):
            await program.end()
    (folder / "samples.log").write_text("".join(f"{name}: {row}\n" for name, row in [*used.items(), *sizes.items()]))
    levels = [bounds.process_level(f"{role}'s {name}", name, samples) for (role, name), samples in used.items()]
    levels += [bounds.store_level(f"store's {name}", name, samples) for name, samples in sizes.items()]
    return levels


async def recycle(store: str, folder: Path, workers: int) -> bool:
    """Prints the result for one store, and returns whether everything has levelled off."""
    try:
        levels = await measure(store, folder, workers)
    except RuntimeError as error:
        print(f"{store}: BROKEN {error}")
        return False
    grown = [level for level in levels if level.late > level.most]
    print(f"{store}: {workers} workers recycled, {len(grown)} bounds broken")
    for level in levels:
        print(f"  {'BROKEN ' if level in grown else ''}{level.name}: {level.early:.0f} to {level.late:.0f}")
    return not grown
