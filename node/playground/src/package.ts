// The package's internal API, which its types omit: how middleware derives a key from an IP address.
import * as api from "ratelimit-rs/wasm";
import type * as Internal from "../../src/internal.js";

const { client, makeClient } = (api as unknown as { internal: typeof Internal }).internal;
const clients = makeClient({});

/** Returns the key of a client: its address, or its IPv6 network. The name of a host is a key as it is. */
export function clientKey(address: string): string {
  const { key } = client(clients, address, []);
  return key === "unknown" ? address : key;
}
