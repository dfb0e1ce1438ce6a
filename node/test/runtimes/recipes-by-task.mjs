// The checks for the sections of the web pages that are about a task, with their variants for each framework.
import assert from "node:assert/strict";
import { get } from "node:http";
import { HttpException } from "@nestjs/common";
import { blocksOf } from "../support/pages.mjs";
import { until } from "../support/programs.mjs";
import { seen, start, statuses } from "../support/servers.mjs";
import { warnings } from "../support/web-warnings.mjs";
import {
  BY_TASK,
  from,
  header,
  limits,
  load,
  next,
  onApp,
  passes,
  post,
  sections,
  serve,
  WEB,
  write,
} from "./recipes.mjs";

/** Returns the rows of a section's table of frameworks: each the name of a test application, and the code in its cells. */
function rowsOf(title, count) {
  const rows = [...sections.get(`${BY_TASK}#${title}`).matchAll(/^\| (Fastify|Koa|Hono|Nest) (.*)/gm)];
  assert.equal(rows.length, count);
  return rows.map(([, name, cells]) => [
    name.replace("Nest", "Nest on Express"),
    ...cells.match(/(?<=\| `).*?(?=` \|)/g),
  ]);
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
function programIn(name, { create = `new ${name}()`, before = "", options = "", count = 3 }) {
  const [entry, limit] = [name.toLowerCase(), `{ limit: "sliding ${count}/day", ${options} }`];
  return [
    `import ${name === "Hono" ? "{ Hono }" : name} from "${entry}";`,
    `import { byIp, rateLimit } from "ratelimit-rs/${entry}";`,
    `const app = ${create};`,
    `${before};`,
    name === "Fastify" ? `await app.register(rateLimit, ${limit});` : `app.use(rateLimit(${limit}));`,
  ].join("\n");
}

export const TASKS = {
  async "Who is limited"(context, code) {
    const app = await serve(context, code);
    const ada = header("x-token", "ada-secret");
    await limits(app, "/search", 20);
    await limits(app, "/search", 0, header("x-token", "invented"));
    await limits(app, "/search", 100, ada);
    await limits(app, "/api", 1000, header("x-api-key", "a"));
    await passes(app, "/api", 0, header("x-api-key", "b"));
    assert.equal(await next(app, "/api", 0), 403);
    for (const [peer, exports] of [
      ["203.0.113.1", 3],
      ["203.0.113.2", 3],
      ["203.0.113.4", 3],
      ["203.0.113.5", 1],
    ]) {
      seen.peer = peer;
      for (const who of [ada, {}]) await limits(app, "/account", 20, who);
      await limits(app, "/export", exports, post({}));
    }
    seen.peer = "203.0.113.3";
    await statuses(app, "/search", 300, header("x-token", "guessed"));
    await limits(app, "/account", 0, ada);

    for (const [name, key] of rowsOf("Who is limited", 4)) {
      let user;
      const logInAndRead = (byIp) => (request) => {
        LOG_IN[name](request, user);
        return evaluate(key, { clientIp: byIp() })(request);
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
  async "Exempt some addresses"(context, code) {
    const { isOffice, ...express } = await serve(context, code, "app, isOffice");
    const apps = [express];
    for (const [name, setting, skip] of rowsOf("Exempt some addresses", 3)) {
      const isOption = setting.startsWith("key:");
      const options = `${isOption ? `${setting}, ` : ""}skip: ${skip}`;
      const program = programIn(name, { create: isOption ? undefined : setting, options, count: 20 });
      apps.push(await serve(context, code.slice(0, code.indexOf("app.set")) + program));
    }
    seen.peer = "10.0.0.1";
    for (const app of apps) {
      for (const address of ["203.0.113.7", "::ffff:203.0.113.7", "2001:db8:1:2::3"])
        await passes(app, "/", 21, from(address));
      await limits(app, "/", 20, from("203.0.113.7, 192.0.2.1"));
      await limits(app, "/", 20, from("192.0.2.2"));
    }
    assert.equal(isOffice(undefined), false);
  },
  async "Log denials"(context, code) {
    const logDenial = code.slice(0, code.indexOf("app.use"));
    const others = rowsOf("Log denials", 3).map(
      ([name, before]) =>
        logDenial.replace("/express", `/${name.toLowerCase()}`) + programIn(name, { before, count: 5 }),
    );
    const { mock } = context.mock.method(console, "warn", () => {});
    for (const program of [code, ...others]) {
      mock.resetCalls();
      const app = await serve(context, program);
      await passes(app, "/", 4);
      assert.equal(JSON.parse((await app.ask("/")).body).status, 429);
      await until(
        () => mock.callCount(),
        (count) => count > 0,
      );
      assert.match(mock.calls.map((call) => call.arguments).join("\n"), /^denied \S+ for [\d.]+ s$/);
    }
  },
  async "Read the remaining requests in a handler"(context, code) {
    const app = await serve(context, code);
    assert.equal((await app.ask("/quota")).body, '{"remaining":4}');
    const down = '{ name: "quota", store: () => Promise.reject(new Error("down")) }';
    const open = await serve(context, code.replace(/rateLimit\(".*?"\)/, `rateLimit("3/day", ${down})`));
    assert.equal((await open.ask("/quota")).body, '{"remaining":null}');
    assert.match(warnings.pop().message, /so calls are allowed/);
    const { disableLimits } = await load('import { disableLimits } from "ratelimit-rs/express";', "disableLimits");
    context.after(disableLimits());
    assert.equal((await app.ask("/quota")).body, '{"remaining":null}');
  },
  async "Reset a client"(context, recipe) {
    const code = blocksOf(sections.get(`${BY_TASK}#Who is limited`))[0] + recipe;
    const [app, { unblock }] = [await serve(context, code), await serve(context, code, "app, unblock")];
    const [wrong, right] = ["0", "314159"].map((code) => ({ ...post({ code }), ...header("x-token", "ada-secret") }));
    await passes(app, "/verify", 1, wrong);
    assert.equal(await next(app, "/verify", 0, right), 200);
    await limits(app, "/verify", 3, wrong);
    await unblock(42);
    await limits(app, "/verify", 3, wrong);
  },
  "Settle the true cost": onApp(async (app) => {
    await passes(app, "/chat", 20, post({}));
    await limits(app, "/chat", 4, post({ prompt: "hi" }));
  }),
  "Degrade instead of denying": onApp(async (express) => {
    for (const text of ["fresh", "fresh", "fresh", "cached"]) {
      const { status, body } = await express.ask("/news");
      assert.deepEqual([status, body], [200, `"${text}"`]);
    }
  }),
  async "Change a limit at runtime"(context, code) {
    const app = await serve(context, code.replace("/minute", "/366d"), "app, flags");
    await passes(app, "/", 5);
    app.flags.search = 5;
    await limits(app, "/", 0);
  },
  async "Delay requests instead of denying"(context, code) {
    const program = `import { ManualClock } from "ratelimit-rs";
      const clock = new ManualClock(0);\n${code.replace('/second"', '/second", { clock }')}
      app.get("/", (_, response) => response.json(clock.nowMs));`;
    const app = await serve(context, program, "app, clock, pace");
    const { mock } = context.mock.method(app.pace, "consume");
    await passes(app, "/", 4);
    const untilCalls = (expected) =>
      until(
        () => mock.callCount(),
        (count) => count === expected,
      );
    const abandoned = get({ host: "127.0.0.1", port: app.port, agent: false }).on("error", () => {});
    await untilCalls(6);
    abandoned.destroy();
    await assert.rejects(mock.calls[5].result, { name: "AbortError" });
    const sixth = app.ask("/");
    await untilCalls(7);
    app.clock.advance(1000);
    assert.equal((await sixth).body, "1000");
    app.pace.block(seen.peer, { ms: 11_000 });
    await limits(app, "/", 0);
    seen.peer = "192.0.2.2";
    await passes(app, "/", 4);
  },
  async "Custom responses"(context, program) {
    const express = await serve(context, program);
    await limits(express, "/api", 5);
    const denied = await express.ask("/api");
    assert.ok(JSON.parse(denied.body).wait > 0 && denied.headers["retry-after"] > 0);

    const rows = [...sections.get(`${BY_TASK}#Custom responses`).matchAll(/^\| `?(\w+).* \| `(\(.*)` \|$/gm)];
    assert.equal(rows.length, 6);
    for (const [, framework, code] of rows) {
      const name = { Express: "Express 5", Nest: "Nest on Express" }[framework] ?? framework;
      const onDenied = new Function("HttpException", `return ${code}`)(HttpException);
      const app = await start(context, name, () => [
        { path: "/", limits: [["sliding 1/day", { key: () => "ada", onDenied }]] },
      ]);
      await limits(app, "/", 1);
      const { headers, body } = await app.ask("/");
      assert.ok(body.includes("slow down") && headers["retry-after"] > 0, name);
    }
  },
};

export const ATTACHING = {
  async "Use one limit in several files"(context) {
    const blocks = blocksOf(sections.get(`${WEB}#Use one limit in several files`));
    for (const block of blocks) write(block, /^\/\/ (\S+)/.exec(block)[1]);
    const app = await serve(context, blocks.at(-1));
    await passes(app, "/posts", 1, post({}));
    await limits(app, "/comments", 1, post({}));
    await limits(app, "/posts", 0, post({}));

    const [, options] = /`(\{ limit: .*?\})`/.exec(sections.get(`${WEB}#Use one limit in several files`));
    const fastify = await serve(
      context,
      `${programIn("Fastify", { options: "enabled: false" })}
      for (const path of ["/a", "/b"]) app.get(path, { config: { rateLimit: ${options} } }, async () => "");`,
    );
    await limits(fastify, "/a", 3);
    await limits(fastify, "/b", 0);
  },
  "Concurrency limits": onApp(async (app) => {
    const open = () => fetch(`http://127.0.0.1:${app.port}/events`);
    const streams = [await open(), await open(), await open()];
    assert.deepEqual(
      streams.map(({ status }) => status),
      [200, 200, 429],
    );
    await streams[0].body.cancel();
    await until(open, ({ ok }) => ok);
    await streams[1].body.cancel();
  }),
};

export const PROXIES = {
  "Declare your proxies": onApp(async (app) => {
    seen.peer = "10.0.0.1";
    for (const path of ["/shop", "/news"]) {
      await limits(app, path, 100, from("203.0.113.1"));
      await limits(app, path, 0, from("192.0.2.1, 203.0.113.1"));
      await passes(app, path, 1, from("203.0.113.2"));
    }
  }),
  "Find the number of proxies": onApp(async (app) => {
    const forwarded = "192.0.2.99, 203.0.113.9, 198.51.100.4";
    assert.deepEqual(JSON.parse((await app.ask("/proxies", from(forwarded))).body), { forwarded });
  }),
};
