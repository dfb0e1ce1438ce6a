// Runs the key that the proxies guide gives for Hono on AWS Lambda. packaging/pages.test.mjs checks its types.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { getConnInfo, handle } from "hono/aws-lambda";
import { ipKeyGenerator } from "ratelimit-rs/express";
import { rateLimit } from "ratelimit-rs/hono";
import { readManual } from "../../support/manual.mjs";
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
function lambda() {
  const option = readManual("docs/guides/proxies.md", "AWS Lambda").inline("key:");
  const options = new Function("ipKeyGenerator", "getConnInfo", `return { ${option} }`)(ipKeyGenerator, getConnInfo);
  const app = new Hono();
  app.use(rateLimit("sliding 1/day", options));
  app.get("/", (context) => context.text("hello"));
  return handle(app);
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
    for (const [index, [address, status]] of clients.entries()) {
      const forged = { "x-forwarded-for": `192.0.2.${index}` };
      assert.equal((await handler(eventOf(address, forged))).statusCode, status, address);
    }
    expectWarnings();
  });
}
