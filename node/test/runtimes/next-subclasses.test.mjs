// A limit copies the handler's response. Applications subclass it, with constructors that take other arguments.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { NextResponse } from "next/server.js";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit as onFetch } from "ratelimit-rs/fetch";
import { rateLimit as onHono } from "ratelimit-rs/hono";
import { rateLimit as onNext } from "ratelimit-rs/next";

const key = () => "ada";

/** Returns a subclass whose constructor would turn a copy into a 200 without a body or a cookie. */
const replyOf = (Base) =>
  class Reply extends Base {
    constructor({ code, reason }) {
      super(reason, { status: code, headers: code && { "set-cookie": "session=1" } });
    }

    isRejection() {
      return this.status === 401;
    }
  };

const OF_NEXT = {
  "a subclass of NextResponse": replyOf(NextResponse),
  "a subclass of such a subclass": class extends replyOf(NextResponse) {},
  "a subclass that overrides cookies": class extends replyOf(NextResponse) {
    get cookies() {
      return super.cookies;
    }
  },
};

const OTHERS = {
  "a Response with a getter for cookies": class extends replyOf(Response) {
    get cookies() {
      return [];
    }
  },
  "a Response with a field for cookies": class extends replyOf(Response) {
    cookies = [];
  },
  "a Response with a static rewrite": class extends replyOf(Response) {
    static rewrite() {}
  },
};

const ADAPTERS = {
  Next: (limit, options, handler) => onNext(limit, options)(handler),
  fetch: (limit, options, handler) => onFetch(limit, options)(handler),
  Hono: (limit, options, handler) => new Hono().get("/", onHono(limit, options), handler).fetch,
};

const PATHS = {
  "a rate limit": (adapter, respond) => adapter("99/day", { key }, respond),
  "a concurrency limit": (adapter, respond) => adapter(concurrency(99), { key }, respond),
  onDenied: (adapter, respond) => adapter("0/day", { key, onDenied: respond }, assert.fail),
};

for (const [adapterName, adapter] of Object.entries(ADAPTERS)) {
  for (const [pathName, path] of Object.entries(PATHS)) {
    let response;
    const limited = path(adapter, () => response);
    function copyOf(Class) {
      response = new Class({ code: 401, reason: "wrong password" });
      return limited(new Request("http://site/"));
    }

    test(`${adapterName}, ${pathName}: a subclass keeps its status, body and cookie`, async () => {
      for (const [name, Class] of Object.entries({ ...OF_NEXT, ...OTHERS })) {
        const copy = await copyOf(Class);
        const sent = [copy.status, await copy.text(), copy.headers.getSetCookie()];
        assert.deepEqual(sent, [401, "wrong password", ["session=1"]], name);
      }
    });

    test(`${adapterName}, ${pathName}: a NextResponse keeps its class, methods and cookies`, async () => {
      for (const [name, Class] of Object.entries(OF_NEXT)) {
        const copy = await copyOf(Class);
        assert.equal(copy.constructor, Class, name);
        assert.ok(copy.isRejection(), name);
        assert.equal(copy.cookies.get("session").value, "1", name);
        copy.cookies.set("theme", "dark");
        assert.equal(copy.headers.getSetCookie().at(-1), "theme=dark; Path=/", name);
      }
    });

    test(`${adapterName}, ${pathName}: any other response becomes a plain one`, async () => {
      for (const [name, Class] of Object.entries(OTHERS)) {
        const copy = await copyOf(Class);
        assert.equal(copy.constructor, Response, name);
      }
    });
  }
}
