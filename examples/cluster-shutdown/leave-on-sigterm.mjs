// Leaves the cluster when a Node.js server is stopped. Node.js never leaves by itself.
//
// In Express, call `leaveOnSigterm(app.listen(3000))`. In Fastify, pass the application itself, so that its `onClose`
// hooks run. If you already have a shutdown handler, await `Cluster.leaveAll()` at its end instead.
//
// Handle `SIGINT` in the same way if your process manager sends that, as PM2 does.
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "ratelimit-rs";

/**
 * @param {{ close(done: (error?: Error) => void): unknown, closeAllConnections?(): void }} server
 * @param {number} graceMs - How long open requests get to finish. Leave time for the handover before the process is
 *   killed, which by default happens after 10 seconds in Docker and 30 in Kubernetes.
 */
export function leaveOnSigterm(server, graceMs = 4000) {
  process.on("SIGTERM", async () => {
    const closed = new Promise((resolve) => server.close(resolve));
    await Promise.race([closed, sleep(graceMs)]);
    server.closeAllConnections?.(); // Fastify and HTTP/2 servers lack it.
    await Cluster.leaveAll();
    process.exit();
  });
}
