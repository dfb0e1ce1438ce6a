// Passes the CA certificates of Node.js to the addon, which has its own TLS client. Slim images have no others.
import type { Addon } from "./native.js";

interface Tls {
  /** Bun 1.2.15 lacks it. */
  getCACertificates?(type: "bundled"): readonly string[];
  readonly rootCertificates: readonly string[];
}

// Unlike an import, getBuiltinModule is invisible to bundlers. Bun 1.2.5 lacks it.
declare const process: { getBuiltinModule?(name: "node:tls"): Tls };

/** Loading `node:tls` takes about 10 ms, so call this only if a store may use TLS. */
export function trustRootsOfNode(addon: Addon): void {
  const tls = process.getBuiltinModule?.("node:tls");
  addon.trust((tls?.getCACertificates?.("bundled") ?? tls?.rootCertificates ?? []).join("\n"));
}

/** URLs that cannot use these CAs. A Redis URL with a query can, because `ssl=true` turns on TLS. */
const WITHOUT_ROOTS = /^(memory|file|cluster):|^(redis|valkey|unix)(\+\w+)?:[^?]*$/i;

/** Wraps the engine's `atUrl`, so that it passes the CAs before it opens the first URL that may need them. */
export function trustingRoots(addon: Addon, atUrl: (...values: unknown[]) => unknown): typeof atUrl {
  let isTrusted = false;
  return (policies, options, url, hasClock) => {
    if (!isTrusted && !WITHOUT_ROOTS.test(url as string)) {
      trustRootsOfNode(addon);
      isTrusted = true;
    }
    return atUrl(policies, options, url, hasClock);
  };
}
