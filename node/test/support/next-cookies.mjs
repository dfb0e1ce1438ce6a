// A limit copies a NextResponse, and its cookies must be those that the client gets without a limit.
// The current and the oldest version of Next run these.
import assert from "node:assert/strict";
import { test } from "node:test";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit } from "ratelimit-rs/next";

const key = () => "ada";
const limits = { rate: rateLimit("999/day", { key }), concurrency: rateLimit(concurrency(9), { key }) };

const COOKIES = {
  "a percent sign": { name: "notice", value: "50% off" },
  "an escape in the value": { name: "back", value: "/search?q=salt%26pepper" },
  "a deletion": { name: "session", value: "", maxAge: 0 },
  "a lifetime": { name: "session", value: "1", maxAge: 60, httpOnly: true },
};

/** Returns the status and the headers, apart from ours. */
function sent({ status, headers }) {
  return [status, [...headers].filter(([name]) => !name.startsWith("ratelimit"))];
}

/** Compares a response with its copy, before and after outer code has set a cookie. */
async function checkCopy(limited, response) {
  const copy = await limited(() => response)(new Request("http://site/"));
  assert.ok(copy.headers.has("ratelimit"));
  assert.equal(copy.constructor, response.constructor);
  assert.deepEqual(sent(copy), sent(response));
  assert.deepEqual(copy.cookies.getAll(), response.cookies.getAll());
  copy.cookies.set("locale", "de");
  assert.equal(response.cookies.get("locale"), undefined);
  response.cookies.set("locale", "de");
  assert.deepEqual(sent(copy), sent(response));
  await copy.text();
}

export function testNextCookies(NextResponse) {
  class Rejection extends NextResponse {
    constructor({ reason }) {
      super(reason, { status: 401 });
    }
  }

  const forwarding = (line) => new NextResponse("hello", { headers: { "set-cookie": line } });
  const responses = {
    "json()": () => NextResponse.json({}),
    "a subclass": () => new Rejection({ reason: "wrong password" }),
    "a forwarded cookie without a path": () => forwarding("step=2"),
  };
  // A concurrency limit rejects a response that continues to a route.
  const rewrite = { "rewrite()": () => NextResponse.rewrite("http://site/other") };

  for (const [kind, limited] of Object.entries(limits)) {
    test(`Next, a ${kind} limit: a forwarded cookie needs no name`, () => checkCopy(limited, forwarding("=2")));

    for (const [name, create] of Object.entries(kind === "rate" ? { ...responses, ...rewrite } : responses)) {
      for (const [trait, cookie] of Object.entries(COOKIES)) {
        test(`Next, a ${kind} limit: ${name} keeps a cookie with ${trait}`, async (context) => {
          context.mock.timers.enable({ apis: ["Date"], now: Date.now() });
          const response = create();
          response.cookies.set(cookie);
          // Setting the cookie again would now shift its `Expires`.
          context.mock.timers.tick(5000);
          await checkCopy(limited, response);
        });
      }
    }
  }
}
