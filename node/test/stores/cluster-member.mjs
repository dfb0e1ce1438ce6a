// A process of a cluster. It sends how many of its calls were allowed, and leaves when it gets a message.
import { once } from "node:events";
import { Cluster, shared } from "ratelimit-rs";
import { deadlineMs } from "../support/time.mjs";
import { until } from "../support/programs.mjs";

const { addresses, listen, secret } = JSON.parse(process.argv[2]);
const cluster = Cluster.join(addresses, { listen, secret });
const options = { name: "login", store: cluster, deadlineMs };
const limiter = shared("10/366d", options);
// A pause can split the cluster, but loses no counts. So each process takes half, and waits to see the other half.
let allowed = 0;
for (let call = 0; call < 5; call++) allowed += Number((await limiter.check("ada")).allowed);
await until(() => limiter.peek("ada"), ({ kind }) => kind === "denied");
process.send(allowed);
await once(process, "message");
process.send(await cluster.leave());
process.disconnect();
