"""Makes the calls that ledger.py sends: ledger_worker.py URL LIMIT... It exits when its input ends."""

import asyncio
import json
import sys

import ratelimit

URL, *LIMITS = sys.argv[1:]
limits = [ratelimit.shared(limit, name=f"limit-{index}", store=URL) for index, limit in enumerate(LIMITS)]
decisions: dict[int, ratelimit.Decision] = {}


async def call(number: int, verb: str, index: int, key: str, cost: int, of: int) -> None:
    limit, reply = limits[index], {"number": number}
    if verb == "ready":
        await limit.aready(60)
    elif verb == "settle":
        await limit.asettle(key, decisions.pop(of), cost)
    elif verb == "refund":
        await limit.arefund(key, decisions.pop(of))
    else:
        made = decisions[number] = await (limit.acheck(key, cost=cost) if verb == "check" else limit.acharge(key, cost))
        reply.update(allowed=made.allowed, degraded=made.degraded)
    print(json.dumps(reply), flush=True)


async def main() -> None:
    calls = []
    while line := await asyncio.to_thread(sys.stdin.readline):
        calls.append(asyncio.create_task(call(*json.loads(line))))
    await asyncio.gather(*calls)


asyncio.run(main())
