// A PostgreSQL server for tests, on a free port.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const SCRIPT = fileURLToPath(new URL("../../../scripts/postgres.py", import.meta.url));

/** Starts a server. Returns its URL and a function that stops it. */
export async function startPostgres() {
  const server = spawn(process.env.PYTHON ?? "python3", [SCRIPT], { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(server, "exit");
  const stop = async () => {
    server.stdin.end();
    await exited;
  };
  for await (const url of createInterface({ input: server.stdout })) return { url, stop };
  throw new Error("PostgreSQL did not start");
}
