// Loading the CAs of Node.js takes about 12 ms, so it waits for the first store that may use TLS.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import tls from "node:tls";
import { pathToFileURL } from "node:url";
import { shared } from "ratelimit-rs";

test("the CAs are loaded once, for the first URL that may use TLS", async (t) => {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1").unref();
  await once(server, "listening");
  const host = `127.0.0.1:${server.address().port}`;
  const directory = mkdtempSync(join(tmpdir(), "roots-"));
  t.after(() => rmSync(directory, { recursive: true }));
  let loads = 0;
  tls.getCACertificates = () => (loads++, []);
  const loadsAfter = (store) => (shared("1/day", { name: "roots", store }), loads);

  const files = process.platform === "linux" ? [pathToFileURL(directory).href] : [];
  for (const store of ["memory://", ...files, `redis://${host}`, `redis+cluster://${host}`]) assert.equal(loadsAfter(store), 0, store);
  assert.equal(loadsAfter(`redis://${host}?ssl=true`), 1);
  assert.equal(loadsAfter(`rediss://${host}`), 1);
});
