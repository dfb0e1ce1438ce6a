// The checks for the recipes, with their variants for each framework, and for attaching a limit in unusual ways.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHmac } from "node:crypto";
import { get } from "node:http";
import { HttpException } from "@nestjs/common";
import { changed, readManual } from "../../support/manual.mjs";
import { until } from "../../support/programs.mjs";
import { seen, start, statuses } from "../../support/servers.mjs";
import { expectWarnings, warnings } from "../../support/web-warnings.mjs";
import { configured, inline, paste, SITE_LIMIT, sectionOf } from "./pasted-recipes.mjs";
import {
  adapted,
  from,
  header,
  limits,
  load,
  next,
  passes,
  post,
  redis,
  serve,
  WEB,
  withCommon,
  write,
} from "./recipes.mjs";
import { PROXIES } from "./recipes-proxies.mjs";

/** Returns the rows of a section's table of frameworks: each the name of a test application, and its code. */
function rowsOf(title, frameworks) {
  const section = sectionOf(title);
  const rows = section.rows().filter(([first]) => /Express|Fastify|Koa|Hono|Nest|Next/.test(first));
  assert.equal(rows.length, frameworks.length, `${section.name}: expected rows for ${frameworks.join(", ")}`);
  return frameworks.map((name) => [name.replace("Nest", "Nest on Express"), section.codeInRow(name)]);
}

const evaluate = (code, names) => new Function(...Object.keys(names), `return ${code}`)(...Object.values(names));

/** Puts a user where each framework's authentication does. */
const LOG_IN = {
  Fastify: (request, user) => Object.assign(request, { user }),
  Koa: (context, user) => Object.assign(context.state, { user }),
  Hono: (context, user) => context.set("user", user),
  "Nest on Express": (request, user) => Object.assign(request, { user }),
};

/** Returns an application in Fastify, Koa or Hono that allows `count` requests. */
function programIn(name, { before = "", options = "", count = 3 }) {
  const [entry, limit] = [name.toLowerCase(), `{ limit: "sliding ${count}/day", ${options} }`];
  return [
    `import ${name === "Hono" ? "{ Hono }" : name} from "${entry}";`,
    `import { byIp, rateLimit } from "ratelimit-rs/${entry}";`,
    `const app = new ${name}();`,
    `${before};`,
    name === "Fastify" ? `await app.register(rateLimit, ${limit});` : `app.use(rateLimit(${limit}));`,
  ].join("\n");
}

/** Returns a recipe's configuration and functions for another framework, without its lines for Express. */
const functionsOf = (code, name) =>
  configured(code.slice(0, code.indexOf("app.use"))).replaceAll("/express", `/${name.toLowerCase()}`);

/** Serves a list in Express, Fastify, Koa and Hono. `skip` is the name of its function. */
async function inEachFramework(context, code, skip, count) {
  const apps = [await paste(context, code)];
  for (const name of ["Fastify", "Koa", "Hono"]) {
    const program = programIn(name, { options: `key: clientIp, skip: ${skip}`, count });
    apps.push(await serve(context, functionsOf(code, name) + program));
  }
  return apps;
}

/** Drops warnings with this code. A call of `clientIp` warns once per process, so their number depends on earlier tests. */
function tolerateWarnings(code) {
  expectWarnings(...warnings.map(() => code));
}

async function checkAllowlist(context, code) {
  for (const app of await inEachFramework(context, changed(code, "20/", "2/"), "isOffice", 2)) {
    seen.peer = "10.0.0.1";
    for (const address of ["203.0.113.7", "::ffff:203.0.113.7", "2001:db8:1:2::3"])
      await passes(app, "/", 3, from(address));
    for (const chain of ["203.0.113.7, 192.0.2.1", "192.0.2.2", "2001:db8:2::3"])
      await limits(app, "/", 2, from(chain));
    expectWarnings();
    seen.peer = undefined;
    await limits(app, "/", 2);
    tolerateWarnings(/^unknown_peer/);
  }
}

async function checkDenylist(context, code) {
  for (const app of await inEachFramework(context, code, "isWelcome", 0)) {
    for (const address of ["198.51.100.7", "::ffff:198.51.100.7", "64:ff9b::198.51.100.7", "2001:db8:bad:1::7"]) {
      seen.peer = address;
      const { status, headers } = await app.ask("/");
      assert.deepEqual([status, headers["retry-after"]], [429, undefined]);
      seen.peer = "10.0.0.1";
      for (const chain of [address, `192.0.2.1, ${address}`]) await limits(app, "/", 0, from(chain));
    }
    await limits(app, "/", 0, from("198.51.100.7:4711"));
    for (const chain of ["198.51.101.7", "198.51.100.7, 2001:db8:1::7"]) await passes(app, "/", 1, from(chain));
    expectWarnings();
    seen.peer = undefined;
    await passes(app, "/", 1);
    seen.peer = "198.51.100.7";
    await limits(app, "/", 0, from("192.0.2.1"));
    tolerateWarnings(/^(unknown_peer|untrusted_forwarding_field)/);
  }
}

const ADA = header("x-token", "ada-secret");
const INVENTED = header("x-token", "invented");
const USERS = "Limit each user, and guests by address";
const whenPasted = (check) => async (context, code) => check(await paste(context, code));

/** The check of each recipe, by title. It receives the test's context, the recipe, and the clock of all limiters. */
export const PASTED = {
  async "Your configuration"(context, code) {
    // Redis has its own clock, so the window is long.
    const program = changed(changed(code, "redis://127.0.0.1:6379", redis.url), "/minute", "/366d");
    for (const count of [100, 0]) await limits(await paste(context, program), "/", count);
  },
  async [USERS](context, code) {
    const app = await paste(context, code);
    await limits(app, "/search", 20);
    await limits(app, "/search", 0, INVENTED);
    await limits(app, "/search", 100, ADA);
    seen.peer = "203.0.113.1";
    await limits(app, "/search", 0, ADA);

    const crowded = await paste(context, code);
    await statuses(crowded, "/search", 299, INVENTED);
    await limits(crowded, "/search", 1, ADA);

    for (const [name, userId] of rowsOf("Users in other frameworks", ["Fastify", "Koa", "Hono", "Nest"])) {
      let user;
      const logInAndRead = (byIp) => (request) => {
        LOG_IN[name](request, user);
        return evaluate(userId, { request, context: request }) ?? byIp();
      };
      const routes = ({ byIp }) => [{ path: "/", limits: [["sliding 3/day", { key: logInAndRead(byIp) }]] }];
      const other = await start(context, name, routes);
      for (const peer of ["192.0.2.1", "192.0.2.2"]) {
        seen.peer = peer;
        await limits(other, "/", 3);
      }
      user = { id: 42 };
      await limits(other, "/", 3);
    }
  },
  async "Limit each API key"(context, code) {
    const app = await paste(context, changed(code, "1000/", "10/"));
    await limits(app, "/items", 10, header("x-api-key", "key-of-ada"));
    assert.equal(await next(app, "/items", 0, header("x-api-key", "key-of-bob")), 200);
    assert.equal(await next(app, "/items", 0), 401);
    assert.equal(await next(app, "/items", 10, header("x-api-key", "invented")), 401);

    const route =
      'app.get("/key", requireApiKey, perKey, (request, response) => response.json(request.rateLimit.key));';
    const counted = await (await paste(context, code + route)).ask("/key", header("x-api-key", "key-of-ada"));
    assert.equal(String(JSON.parse(counted.body)), "1", "the secret is not the key");

    const site = await paste(context, SITE_LIMIT + code);
    for (const key of "abcde") assert.equal(await next(site, "/items", 0, header("x-api-key", key)), 401);
    await limits(site, "/items", 0, header("x-api-key", "f"));
  },
  "Count by address and user together": whenPasted(async (app) => {
    for (const peer of ["203.0.113.1", "203.0.113.2"]) {
      seen.peer = peer;
      for (const who of [ADA, {}]) await limits(app, "/", 20, who);
      await limits(app, "/", 0, INVENTED);
    }
  }),
  "Limit all clients together": whenPasted(async (app) => {
    for (const [index, exports] of [3, 3, 3, 1, 0].entries()) {
      seen.peer = `203.0.113.${index}`;
      await limits(app, "/export", exports, post({}));
    }
  }),
  async "Hash the addresses"(context, code) {
    const route = 'app.get("/key", (request, response) => response.send(request.rateLimit.key));';
    const app = await paste(context, code + route, "SECRET");
    seen.peer = "10.0.0.1";
    await limits(app, "/", 5, from("203.0.113.1"));
    await limits(app, "/", 0, from("192.0.2.9, 203.0.113.1"));
    await limits(app, "/", 5, from("2001:db8:1:2::1"));
    await limits(app, "/", 0, from("2001:db8:1:2::2"));
    const digest = createHmac("sha256", app.SECRET).update("2001:db8:1:3::/64").digest("hex");
    assert.equal((await app.ask("/key", from("2001:db8:1:3::1"))).body, digest);
  },
  async "Exempt or deny some addresses"(context, code) {
    await checkAllowlist(context, code);
    await checkDenylist(context, code);
  },
  // recipes-ban.mjs has the other frameworks, and what escapes a ban.
  async "Ban a client"(context, code, clock) {
    const trap = `app.get("/trap", async (request, response) => {
      response.json(await banned.block(${inline("Ban a client", "clientIp(")}, { ms: 1000 }));
    });`;
    const app = await paste(context, code + SITE_LIMIT + trap);
    seen.peer = "10.0.0.1";
    clock.advance(3_599_000);
    await limits(app, "/", 0, from("192.0.2.1, 203.0.113.9"));
    clock.advance(1000);
    await limits(app, "/", 5, from("203.0.113.9"));
    await app.ask("/trap", from("2001:db8:1:2::1"));
    await limits(app, "/", 0, from("2001:db8:1:2::2"));
    await passes(app, "/", 1, from("2001:db8:1:3::1"));

    // In another process, because limiters of one process share what they remember of the store.
    const onRedis = configured(changed(code, "203.0.113.9", "203.0.113.99"), redis.url);
    execFileSync(process.execPath, [write(changed(onRedis, /^app\.use.*/m, ""))]);
    await limits(await paste(context, changed(onRedis, /^await banned.*/m, "")), "/", 0, from("203.0.113.99"));
  },
  async "Make retries count"(context, code, clock) {
    const app = await paste(context, code);
    for (let index = 0; index < 30; index++) {
      assert.equal((await app.ask("/")).status, index < 5 ? 200 : 429);
      clock.advance(10_000);
    }
    await statuses(app, "/", 200);
    assert.equal((await app.ask("/")).headers["retry-after"], "60");
    clock.advance(60_000);
    await limits(app, "/", 5);
  },
  async "Change a limit at runtime"(context, code) {
    const app = await paste(context, code, "flags");
    await passes(app, "/", 5);
    app.flags.search = 5;
    await limits(app, "/", 0);
  },
  async "Custom responses"(context, code) {
    const express = await paste(context, code);
    await limits(express, "/", 5);
    const denied = await express.ask("/");
    assert.deepEqual([denied.body, denied.headers["retry-after"]], ['{"wait":60}', "60"]);

    const frameworks = ["Fastify", "Koa", "Hono", "fetch", "Nest"];
    for (const [name, code] of rowsOf("Responses in JavaScript", frameworks)) {
      const onDenied = new Function("HttpException", `return ${code}`)(HttpException);
      const app = await start(context, name, () => [
        { path: "/", limits: [["sliding 1/day", { key: () => "ada", onDenied }]] },
      ]);
      await limits(app, "/", 1);
      const { headers, body } = await app.ask("/");
      assert.ok(body.includes("slow down") && headers["retry-after"] > 0, name);
    }
  },
  async "Log denials"(context, code) {
    const apps = [await paste(context, code)];
    for (const [name, before] of rowsOf("Log denials", ["Fastify", "Koa", "Hono"])) {
      const program = functionsOf(code, name) + programIn(name, { before, options: "key: clientIp", count: 5 });
      apps.push(await serve(context, program));
    }
    const { mock } = context.mock.method(console, "warn", () => {});
    for (const app of apps) {
      mock.resetCalls();
      seen.peer = "10.0.0.1";
      await passes(app, "/", 4, from("203.0.113.9"));
      assert.equal(JSON.parse((await app.ask("/", from("203.0.113.9"))).body).status, 429);
      await until(
        () => mock.callCount(),
        (count) => count > 0,
      );
      assert.match(mock.calls.map((call) => call.arguments).join("\n"), /^denied 203\.0\.113\.9 for [\d.]+ s$/);
    }
  },
  async "Read the remaining requests in a handler"(context, code) {
    const app = await paste(context, code);
    assert.equal((await app.ask("/quota")).body, '{"remaining":4}');
    const down = '{ name: "quota", store: () => Promise.reject(new Error("down")) }';
    const open = await paste(context, changed(code, /rateLimit\(.*?\)/, `rateLimit("3/day", ${down})`));
    assert.equal((await open.ask("/quota")).body, '{"remaining":null}');
    assert.match(warnings.pop().message, /so calls are allowed/);
    const { disableLimits } = await load('import { disableLimits } from "ratelimit-rs/express";', "disableLimits");
    context.after(disableLimits());
    assert.equal((await app.ask("/quota")).body, '{"remaining":null}');
  },
  "Degrade instead of denying": whenPasted(async (app) => {
    for (const text of ["fresh", "fresh", "fresh", "cached"]) {
      const { status, body } = await app.ask("/news");
      assert.deepEqual([status, body], [200, `"${text}"`]);
    }
  }),
  async "Delay requests instead of denying"(context, code, clock) {
    const app = await paste(context, code, "pace");
    const { mock } = context.mock.method(app.pace, "consume");
    await passes(app, "/search", 4);
    const untilCalls = (expected) =>
      until(
        () => mock.callCount(),
        (count) => count === expected,
      );
    const abandoned = get({ host: "127.0.0.1", port: app.port, path: "/search", agent: false }).on("error", () => {});
    await untilCalls(6);
    abandoned.destroy();
    await assert.rejects(mock.calls[5].result, { name: "AbortError" });
    const sixth = app.ask("/search");
    await untilCalls(7);
    clock.advance(1000);
    assert.equal((await sixth).body, '"results"');
    assert.equal((await mock.calls[6].result).atMs, 1000);
    await app.pace.block(seen.peer, { ms: 11_000 });
    await limits(app, "/search", 0);
    seen.peer = "192.0.2.2";
    await passes(app, "/search", 4);
    await limits(app, "/", 95);
  },
  async "Settle the true cost"(context, code) {
    await limits(await paste(context, code), "/query", 4, post({}));
    const refund = inline("Settle the true cost", "rows.refund");
    await passes(await paste(context, changed(code, "rows.settle(request, 3000)", refund)), "/query", 20, post({}));
  },
  async "Reset a client"(context, code) {
    const app = await paste(context, code, "codes");
    const ada = { ...post({}), ...ADA };
    await passes(app, "/verify/0", 1, ada);
    assert.equal((await app.ask("/verify/314159", ada)).body, '"verified"');
    await limits(app, "/verify/0", 3, ada);
    await evaluate(inline("Reset a client", "codes.reset"), { codes: app.codes });
    await limits(app, "/verify/0", 3, ada);
    assert.equal(await next(app, "/verify/0", 0, post({})), 403);
  },
  ...PROXIES,
};

export const ATTACHING = {
  async "Use one limit in several files"(context) {
    const section = readManual(WEB, "Use one limit in several files");
    write(withCommon(adapted(section.block())), "limits.mjs");
    const app = await serve(
      context,
      `import { writes } from "./limits.mjs";
      for (const path of ["/posts", "/comments"]) app.post(path, writes, (_, response) => response.end());`,
    );
    await passes(app, "/posts", 1, post({}));
    await limits(app, "/comments", 1, post({}));
    await limits(app, "/posts", 0, post({}));

    const options = adapted(section.inline("{ ...common, limit: "));
    seen.peer = "192.0.2.3";
    const fastify = await serve(
      context,
      withCommon(`${programIn("Fastify", { options: "enabled: false" })}
      for (const path of ["/a", "/b"]) app.get(path, { config: { rateLimit: ${options} } }, async () => "");`),
    );
    await limits(fastify, "/a", 3);
    await limits(fastify, "/b", 0);
  },
};
