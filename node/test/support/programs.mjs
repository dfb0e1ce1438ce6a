// Other programs that run during a test.
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

/** Starts a server, which ends with the test. Returns the address that it prints. */
export async function startServer(context, command, args, { env, cwd = import.meta.dirname } = {}) {
  const server = spawn(command, args, { cwd, env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "inherit"] });
  context.after(() => server.kill());
  for await (const line of createInterface(server.stdout)) {
    const [url] = /http:\/\/\S+/.exec(line) ?? [];
    if (url !== undefined) return url;
  }
  throw new Error(`${command} ended before it printed its address`);
}

/** Reads a value until it is as wanted, and returns it. */
export async function until(read, isWanted) {
  const endMs = performance.now() + 60_000;
  for (;;) {
    const value = await read();
    if (isWanted(value)) return value;
    if (performance.now() > endMs) throw new Error(`still ${JSON.stringify(value)}, wanted ${isWanted}`);
    await sleep(50);
  }
}
