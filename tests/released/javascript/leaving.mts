/** Leaving all clusters. Released lines stay as they are. */
import { Cluster } from "ratelimit-rs";

const results: Promise<boolean>[] = [Cluster.leaveAll(), Cluster.leaveAll(5000)];
if ((await Promise.all(results)).includes(false)) throw new Error("a process without a cluster has nothing to lose");
