// Finds the Prometheus clients that are installed. `@prometheus-io/client` is the successor of `prom-client`.
import Module from "node:module";
import type * as Prometheus from "prom-client";
import { misuse } from "../internal.js";
import required from "./required.cjs";

/** @internal */
export type Client = Pick<typeof Prometheus, "Counter" | "Gauge" | "register">;

const isClient = (value: unknown): value is Client => typeof (value as Client | undefined)?.Counter === "function";

/** A bundle that is an ES module has no `require`, but the client may be installed beside it. */
function besideBundle(name: string): unknown {
  try {
    return Module.createRequire(import.meta.url)(name);
  } catch {
    return undefined;
  }
}

/**
 * Returns every client that loads, and throws if there is none.
 *
 * @internal
 */
export function installedClients(): [Client, ...Client[]] {
  const loaded = Object.entries(required).map(([name, load]) => {
    const result = load();
    return isClient(result) ? result : (besideBundle(name) ?? result);
  });
  const [first, ...others] = loaded.filter(isClient);
  if (first !== undefined) return [first, ...others];
  const reasons = loaded.map((error) => String(error).split("\n")[0]).join("; ");
  misuse("registry", `no Prometheus client was found. Install @prometheus-io/client or prom-client (${reasons})`);
}
