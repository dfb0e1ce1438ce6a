// A Redis server for tests, on a free port.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";

const READY = "Ready to accept";

export async function freePort() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  server.close();
  await once(server, "close");
  return port;
}

/** Resolves to the server's log once it accepts connections or has exited. A connection could reach another process. */
const startupLog = (server) => new Promise((resolve, reject) => {
  let log = "";
  server.on("error", reject).on("close", () => resolve(log));
  server.stdout.on("data", (chunk) => {
    log += chunk;
    if (log.includes(READY)) resolve(log);
  });
});

/** Starts a server that stores nothing on disk, with further flags. Returns its address and its process. */
export async function startRedis(...more) {
  for (let attempt = 1; ; attempt++) {
    const port = await freePort();
    const flags = ["--port", String(port), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", ...more];
    const server = spawn("redis-server", flags, { stdio: ["ignore", "pipe", "ignore"] });
    process.once("exit", () => server.kill("SIGKILL"));
    const log = await startupLog(server);
    if (log.includes(READY)) return { url: `redis://127.0.0.1:${port}`, server };
    // Another process can take a free port before the server binds it.
    if (!log.includes("already in use") || attempt === 10) throw new Error(`redis-server did not start:\n${log}`);
  }
}
