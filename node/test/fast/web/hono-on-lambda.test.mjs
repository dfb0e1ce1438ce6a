// The default key in Hono's adapter for AWS Lambda.
import assert from "node:assert/strict";
import { test } from "node:test";
import { handle } from "@hono/aws-lambda";
import { Hono } from "hono";
import { handle as handleAtEdge } from "hono4/lambda-edge";
import { rateLimit } from "ratelimit-rs/hono";
import { expectWarnings } from "../../support/web-warnings.mjs";

/** The events of payload formats 1.0 and 2.0, without the fields that describe the account and the time. */
const EVENTS = {
  "a REST API": (sourceIp, headers) => ({
    resource: "/",
    path: "/",
    httpMethod: "GET",
    headers,
    multiValueHeaders: Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, [value]])),
    queryStringParameters: null,
    multiValueQueryStringParameters: null,
    requestContext: { domainName: "shop.example", httpMethod: "GET", path: "/prod/", identity: { sourceIp } },
    body: null,
    isBase64Encoded: false,
  }),
  "a function URL": (sourceIp, headers) => ({
    version: "2.0",
    routeKey: "$default",
    rawPath: "/",
    rawQueryString: "",
    headers,
    requestContext: { domainName: "shop.example", http: { method: "GET", path: "/", protocol: "HTTP/1.1", sourceIp } },
    isBase64Encoded: false,
  }),
};

/** Returns the function of an application that allows each client one request. */
function lambda(adapter = handle) {
  const app = new Hono();
  app.use(rateLimit("sliding 1/day"));
  app.get("/", (context) => context.text("hello"));
  return adapter(app);
}

for (const [source, eventOf] of Object.entries(EVENTS)) {
  test(`behind ${source}, Hono limits each IPv4 address and each IPv6 /64`, async () => {
    const handler = lambda();
    const clients = [
      ["2001:db8:1:2::1", 200],
      ["2001:db8:1:2:ffff::2", 429],
      ["2001:db8:1:3::1", 200],
      ["203.0.113.1", 200],
      ["203.0.113.2", 200],
      ["203.0.113.1", 429],
    ];
    for (const [address, status] of clients) {
      assert.equal((await handler(eventOf(address, { "x-forwarded-for": address }))).statusCode, status, address);
    }
    expectWarnings();
    const forged = eventOf("203.0.113.1", { "x-forwarded-for": "192.0.2.1" });
    assert.equal((await handler(forged)).statusCode, 429);
    expectWarnings(/^untrusted_forwarding_field/);
  });
}

test("on Lambda@Edge, Hono limits each address", async () => {
  const handler = lambda(handleAtEdge);
  const statuses = [];
  for (const clientIp of ["203.0.113.1", "203.0.113.2", "203.0.113.1"]) {
    const config = { distributionDomainName: "shop.example", eventType: "viewer-request" };
    const request = { clientIp, headers: {}, method: "GET", querystring: "", uri: "/" };
    statuses.push((await handler({ Records: [{ cf: { config, request } }] })).status);
  }
  assert.deepEqual(statuses, ["200", "200", "429"]);
  expectWarnings();
});
