import { type Subject, later, poll } from "./calls.js";
import type { Native } from "./engine.js";
import { checkOptions, duration, integer, refuse, wrongType } from "./error.js";
import { pack } from "./key.js";
import { native } from "./open.js";

/** How a process joins a cluster. */
export interface ClusterOptions {
  /** The IP address and port on which this process listens; `"127.0.0.1:7946"` by default. */
  readonly listen?: string | undefined;
  /**
   * A secret that all processes know: at least 32 random bytes. Connections are then encrypted. Without it only processes
   * of one machine can connect.
   */
  readonly secret?: string | Uint8Array | undefined;
  /** Instead of a secret: the certificate of this process, as PEM text. It needs `key` and `ca`. */
  readonly cert?: string | Uint8Array | undefined;
  /** The private key of `cert`, as PEM text. */
  readonly key?: string | Uint8Array | undefined;
  /** The authority of the cluster, as PEM text. Each of its certificates can join. */
  readonly ca?: string | Uint8Array | undefined;
  /** The path of a file that contains `secret`. */
  readonly secretFile?: string | undefined;
  /** The path of a file that contains `cert`. */
  readonly certFile?: string | undefined;
  /** The path of a file that contains `key`. */
  readonly keyFile?: string | undefined;
  /** The path of a file that contains `ca`. */
  readonly caFile?: string | undefined;
  /** Allows other machines without a secret. Everyone who reaches the port can then change the counts. */
  readonly insecure?: boolean | undefined;
  /** The IP address and port at which others reach this process, if it is another one than `listen`. */
  readonly announce?: string | undefined;
  /** The name of the cluster. Processes with different names do not connect. */
  readonly name?: string | undefined;
  /** How many keys of each limiter can be stored. Use the same number in all processes. */
  readonly maxIdentities?: number | undefined;
}

const TEXTS = ["listen", "name", "announce", "secretFile", "certFile", "keyFile", "caFile"] as const;
const BYTES = ["secret", "cert", "key", "ca"] as const;

/** Returns the names and values of the options that are set, as the engine reads them. */
function pairs(options: ClusterOptions): (string | Uint8Array)[] {
  const { insecure = false } = options;
  if (typeof insecure !== "boolean") wrongType("insecure", insecure, "true or false");
  const all: (string | Uint8Array)[] = ["insecure", String(insecure)];
  for (const field of [...TEXTS, ...BYTES]) {
    const { [field]: value = "" } = options;
    const isBytes = BYTES.some((name) => name === field) && ArrayBuffer.isView(value);
    if (typeof value !== "string" && !isBytes) wrongType(field, value, "a string");
    if (value.length !== 0) all.push(field.replace("File", "_file"), value);
  }
  return all;
}

/**
 * Returns the addon, which from now on reports the news of its threads.
 *
 * @internal
 */
export function network(): Native {
  const instead = "redisThrough((args) => client.sendCommand(args)), or give a function as store";
  const addon = native("store", "a store at an address", `. Without the addon use your own Redis client by ${instead}`);
  addon.listen();
  return addon;
}

/** What the addon has for each cluster. A process stays a member also if the program drops the object. */
export const memberships = new Map<unknown, object>();

const NO_LIMITER: Subject = { now: () => NaN, checkAlive() {}, manualClock: undefined, hasClient: false };

/**
 * Connected processes that share exact limits without a server. Join once, and pass the cluster to `shared` as `store`. It
 * needs the native addon.
 */
export class Cluster {
  readonly #membership: object;

  private constructor(membership: object) {
    memberships.set(this, (this.#membership = membership));
  }

  /**
   * Joins the processes at these addresses, such as `["app-0.internal:7946", "app-1.internal:7946"]`. They need not run yet,
   * and the address of this process may be among them. Throws if it cannot listen.
   */
  static join(addresses: readonly string[], options: ClusterOptions = {}): Cluster {
    checkOptions(options, ...TEXTS, ...BYTES, "insecure", "maxIdentities");
    if (!Array.isArray(addresses)) wrongType("addresses", addresses, "a list of addresses");
    const { maxIdentities } = options;
    for (const address of addresses) if (typeof address !== "string") wrongType("addresses", address, "a string");
    if (maxIdentities !== undefined && integer("max_identities", maxIdentities) < 0) refuse("max_identities", maxIdentities);
    return new Cluster(network().join(addresses, pack(pairs(options)), maxIdentities));
  }

  /**
   * Leaves the cluster, and gives the counts of this process to the others. Call it before the process ends. Returns true
   * if another process confirmed the counts within `deadlineMs`, or no other one stays.
   */
  async leave(deadlineMs = 5000): Promise<boolean> {
    const ms = duration("deadlineMs", deadlineMs);
    return (await later(NO_LIMITER, () => poll(network().leave(this.#membership, ms)))) === 1;
  }
}
