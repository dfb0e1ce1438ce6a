// Passes the CA certificates of Node.js to the addon, which has its own TLS client. Slim images have no others.
import type { Addon } from "./native.js";

interface Tls {
  /** Since Node.js 22.15. */
  getCACertificates?(type: "bundled"): readonly string[];
  readonly rootCertificates: readonly string[];
}

// Unlike an import, getBuiltinModule is invisible to bundlers. Node.js has it since 20.16.
declare const process: { getBuiltinModule?(name: "node:tls"): Tls };

/** Loading `node:tls` takes about 10 ms, so call this only once a store is needed. */
export function trustRootsOfNode(addon: Addon): void {
  const tls = process.getBuiltinModule?.("node:tls");
  addon.trust((tls?.getCACertificates?.("bundled") ?? tls?.rootCertificates ?? []).join("\n"));
}
