// A process of a cluster. It sends how many of its calls were allowed, and leaves when it gets a message.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, shared } from "ratelimit-rs";
import { deadlineMs } from "../support/time.mjs";

const { addresses, listen, secret } = JSON.parse(process.argv[2]);
const cluster = Cluster.join(addresses, { listen, secret });
const options = { name: "login", store: cluster, deadlineMs };
const limiter = shared("10/366d", options);
// While the processes do not know each other, each decides alone.
while ((await limiter.check("warm")).degraded) await sleep(20);
let allowed = 0;
for (let call = 0; call < 10; call++) allowed += Number((await limiter.check("ada")).allowed);
process.send(allowed);
await once(process, "message");
process.send(await cluster.leave());
process.disconnect();
