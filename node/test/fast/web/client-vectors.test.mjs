// The middleware's shortcut for one forwarded IPv4 address must agree with the model and with the engine.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { byIp } from "ratelimit-rs/express";
import "../../support/web-warnings.mjs";

const folder = join(import.meta.dirname, "../../../../tests/vectors");
const cases = readdirSync(folder)
  .filter((file) => /^http-\d+/.test(file))
  .flatMap((file) => JSON.parse(readFileSync(join(folder, file), "utf8")).cases)
  .filter(({ type, expect }) => type === "client" && expect.error === undefined);

const textOf = ({ text, hex }) => text ?? Buffer.from(hex, "hex").toString("latin1");

function keyOf({ options, peer }, lines) {
  const { trusted_proxies: trustedProxies, forwarding_field: forwardingField, ipv6_prefix: ipv6Prefix } = options;
  const name = (forwardingField ?? "x-forwarded-for").toLowerCase();
  const request = { headers: { [name]: lines }, socket: { remoteAddress: peer && textOf(peer) } };
  return byIp({ trustedProxies, forwardingField, ipv6Prefix })(request);
}

test("byIp gives the key of each client vector", () => {
  assert.ok(cases.length > 100);
  for (const given of cases) assert.equal(keyOf(given, given.lines.map(textOf)), given.expect.key, given.name);
});

test("with each vector's options and peer, one address has the key that the engine finds after a space", () => {
  for (const given of cases) {
    for (const line of ["203.0.113.9", "10.0.0.1", "203.0.113.09", "::ffff:203.0.113.9"]) {
      assert.equal(keyOf(given, [line]), keyOf(given, [` ${line}`]), `${given.name} ${line}`);
    }
  }
});
