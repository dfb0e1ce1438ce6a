// An npm registry on loopback, with the three requests that publishing and installing need.
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";

/**
 * Starts a registry. Its properties can be changed while it runs:
 *
 * - `spam` matches the names that it rejects. The default is what npm's spam filter has rejected.
 * - `scan(name)` returns for how many reads an accepted package stays invisible, as during npm's malware scan.
 */
export async function startRegistry(context) {
  const registry = { token: "for-tests", spam: /^[^@].*win32/, scan: () => 0, packages: new Map() };
  const tarballs = new Map();
  const reads = new Map();

  function publish(name, { _attachments, access, ...document }, authorization) {
    const [[version, { dist }]] = Object.entries(document.versions);
    if (authorization !== `Bearer ${registry.token}`) return [404, { error: "Not found" }];
    if (name.startsWith("@") && access !== "public") return [402, { error: "You must sign up for private packages" }];
    if (registry.spam.test(name)) return [403, { error: "Package name triggered spam detection" }];
    if (registry.packages.has(name)) return [409, { error: `Cannot publish over previously staged version "${version}".` }];
    registry.packages.set(name, document);
    tarballs.set(new URL(dist.tarball).pathname.slice(1), Buffer.from(Object.values(_attachments)[0].data, "base64"));
    reads.set(name, 0);
    return [200, { success: true }];
  }

  function read(path) {
    if (tarballs.has(path)) return [200, tarballs.get(path)];
    if (registry.packages.has(path)) reads.set(path, reads.get(path) + 1);
    return reads.get(path) > registry.scan(path) ? [200, registry.packages.get(path)] : [404, { error: "Not found" }];
  }

  const server = createServer(async (request, response) => {
    const path = decodeURIComponent(request.url.slice(1));
    const [status, body] = request.method === "PUT" ? publish(path, await json(request), request.headers.authorization) : read(path);
    const isTarball = Buffer.isBuffer(body);
    response.writeHead(status, { "content-type": isTarball ? "application/octet-stream" : "application/json" });
    response.end(isTarball ? body : JSON.stringify(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close());
  return Object.assign(registry, { url: `http://127.0.0.1:${server.address().port}/` });
}
