// Runs each web recipe of the pages, and sends requests until one is denied.
import { createAdaptorServer } from "@hono/node-server";
import { NestFactory } from "@nestjs/core";
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { ManualClock } from "ratelimit-rs";
import { setClock } from "ratelimit-rs/testing";
import { blocksOf } from "../support/pages.mjs";
import { startRedis } from "../support/redis.mjs";
import { seen, served } from "../support/servers.mjs";
import { expectWarnings, warnings } from "../support/web-warnings.mjs";
import { RECIPE_PAGES, inline, recipeOf, texts } from "./pasted-recipes.mjs";
import "./recipes-ban.mjs";
import { ATTACHING, PASTED } from "./recipes-by-task.mjs";
import "./recipes-in-outage.mjs";
import {
  WEB, codeOf, files, folder, from, header, limits, load, modules, next, onApp, passes, post, redis, sections,
  serve, write,
} from "./recipes.mjs";
import { stopwatch } from "../support/time.mjs";

const QUICK_START = "docs/quickstart/javascript.md";
const LOGIN = "docs/guides/login.md";

const guess = (address, username = "ada") => from(address, { username, password: "guess" });
const RIGHT = { username: "ada", password: "correct horse" };

const YOURS = `import { type ExecutionContext, Module } from "@nestjs/common";
export class LoginGuard {
  canActivate(context: ExecutionContext) {
    const request = context.switchToHttp().getRequest();
    request.user = request.query;
    return true;
  }
}
export class Settings { limit = "sliding 3/day"; redisUrl = "${redis.url}"; }
@Module({ providers: [Settings], exports: [Settings] }) export class SettingsModule {}`;

/** Runs blocks that are a file of tests. */
function passesAsTests(code, count) {
  const { NODE_TEST_CONTEXT, ...env } = process.env;
  const report = execFileSync(process.execPath, ["--test-reporter=tap", write(code)], { encoding: "utf8", env });
  assert.match(report, new RegExp(`^# pass ${count}$`, "m"));
}

/** Two instances of the application share the limit. */
const sharesLimit = (limit) => async (context, code) => {
  seen.peer = `192.0.2.${limit}`;
  for (const count of [limit, 0]) await limits(await serve(context, code), "/", count);
};

const FRAMEWORKS = {
  Express: onApp(async (app) => {
    await limits(app, "/reports", 5, post({}));
    await limits(app, "/", 95);
  }),
  Fastify: onApp(async (app) => {
    await limits(app, "/search", 10);
    assert.equal(await next(app, "/reset", 0, post({})), 403);
    for (const email of ["ada", "bob"]) await limits(app, "/reset", 5, post({ email }));
    await limits(app, "/", 80);
    await passes(app, "/health", 1);
  }),
  Koa: onApp((app) => limits(app, "/", 100)),
  Hono: onApp(async (app) => {
    await limits(app, "/login", 5, post({}));
    await limits(app, "/", 95);
  }),
  "Workers, Deno and Bun"(_, code) {
    const file = write(`${code}
      const { addr } = Deno.serve({ port: 0, hostname: "127.0.0.1", onListen() {} }, handler);
      for (let call = 0; call <= 100; call++) console.log(String((await fetch("http://127.0.0.1:" + addr.port)).status));
      Deno.exit();`);
    const flags = ["run", "--no-prompt", "--allow-net=127.0.0.1", "--node-modules-dir=manual", file];
    assert.equal(execFileSync(join(modules, ".bin/deno"), flags, { encoding: "utf8", cwd: folder }), `${"200\n".repeat(100)}429\n`);
  },
  async Next(context, code) {
    for (const name of ["middleware", "GET"]) {
      const app = await served(context, createAdaptorServer({ fetch: (await load(code, ""))[name] }));
      await limits(app, "/", 100, header("x-forwarded-for", "203.0.113.1"));
      await passes(app, "/", 1, header("x-forwarded-for", "203.0.113.2"));
    }
  },
  async Nest(context, code) {
    const flags = ["--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2022", "--types", "node",
      "--experimentalDecorators", "--ignoreConfig", write(YOURS, "yours.mts"), write(code, "nest.mts")];
    execFileSync(process.execPath, [join(import.meta.dirname, "../node_modules/typescript/bin/tsc"), ...flags], { stdio: "inherit" });
    const { AppModule, ConfiguredModule } = await import(pathToFileURL(join(folder, "nest.mjs")));
    const run = async (module) => served(context, (await (await NestFactory.create(module, { logger: false })).init()).getHttpServer());
    const app = await run(AppModule);
    await limits(app, "/products", 100);
    await passes(app, "/health", 100);
    await limits(app, "/login", 5, post({}));
    await limits(app, "/orders?id=1", 200);
    await passes(app, "/orders?id=2", 1);
    await limits(await run(ConfiguredModule), "/products", 3);
    await limits(await run(ConfiguredModule), "/products", 0);
  },
};

const PLANS = {
  "A limit for each customer": onApp(async (app) => {
    for (const [limit, count] of [[3, 3], [2, 0], [5, 2]]) await limits(app, `/api?id=ada&limits=60/minute;${limit}/month`, count);
    const { used, limit } = await (await fetch(`http://127.0.0.1:${app.port}/usage?id=ada&limits=60/minute;9/month`)).json();
    assert.deepEqual([used, limit], [5, 9]);
  }),
  async "Give each tenant its own bucket"(context, code) {
    const app = await serve(context, code, "app, saveSetting");
    for (const [burst, count] of [[3, 3], [5, 2], [4, 4]]) {
      await app.saveSetting("ada", { burst, perMinute: 1 });
      await limits(app, "/search?id=ada", count);
    }
  },
  "Plans with separate counters": onApp(async (app) => {
    for (const [plan, count] of Object.entries({ free: 10, unknown: 10, trial: 20, paid: 1000 })) {
      await limits(app, `/reports?id=${plan}&plan=${plan}`, count);
    }
    await passes(app, "/reports?id=1&plan=staff", 20);
    seen.peer = "2001:db8:1:2::1";
    await limits(app, "/reports", 10);
    seen.peer = "2001:db8:1:2::2";
    await limits(app, "/reports", 0);
  }),
};

const LOGINS = {
  async "Limit failed logins"(context, code) {
    const [app, other] = [await serve(context, code), await serve(context, code)];
    await passes(app, "/login", 6, from("203.0.113.1", RIGHT));
    await limits(app, "/login", 5, guess("203.0.113.1"));
    await limits(other, "/login", 0, guess("192.0.2.1, 203.0.113.1"));
    await limits(other, "/login", 5, guess("203.0.113.2"));
  },
  async "Refund only successful logins"(context, code) {
    const app = await serve(context, code);
    const send = async (password) => {
      const request = { method: "POST", body: new URLSearchParams({ password }), redirect: "manual" };
      return (await fetch(`http://127.0.0.1:${app.port}/session`, request)).status;
    };
    for (const password of [...Array(6).fill(RIGHT.password), ..."abcde"]) assert.equal(await send(password), 302);
    assert.equal(await send("f"), 429);

    const rules = [...sections.get(`${LOGIN}#Refund only successful logins`).matchAll(/`(refundIf: .*)` \|$/gm)];
    assert.equal(rules.length, 2);
    for (const [[, rule], wrong] of [[rules[0], 401], [rules[1], 200]]) {
      const form = await serve(context, `app.use(rateLimit("sliding 2/day", { ${rule} }),
        (request, response) => response.sendStatus(Number(request.query.status)));`);
      await passes(form, "/?status=302", 3);
      await limits(form, `/?status=${wrong}`, 2);
    }
  },
  async "Lock out"(context, code) {
    const app = await serve(context, codeOf(`${LOGIN}#Limit failed logins`) + code);
    await passes(app, "/signin", 6, from("203.0.113.3", RIGHT));
    const seconds = stopwatch();
    await limits(app, "/signin", 5, guess("203.0.113.3", "Ada"));
    const retryAfter = (await app.ask("/signin", from("203.0.113.3", RIGHT))).headers["retry-after"];
    assert.ok(retryAfter <= 900 && retryAfter >= 900 - seconds(), retryAfter);
    await limits(app, "/signin", 0, guess("203.0.113.3", "\uff41da "));
    await passes(app, "/signin", 1, from("203.0.113.4", RIGHT));
    for (const name of ["bob", "eve", "joe"]) await limits(app, "/signin", 5, guess("203.0.113.3", name));
    await limits(app, "/signin", 0, guess("203.0.113.3", "kim"));
  },
};

const TESTS = "docs/guides/tests.md";

/** The check of each section, by page and title. */
const RECIPES = {
  [QUICK_START]: { "Share the limit through Redis": sharesLimit(5) },
  [WEB]: { ...FRAMEWORKS, ...ATTACHING },
  [LOGIN]: LOGINS,
  "docs/guides/plans.md": PLANS,
  [TESTS]: {
    "Reset or disable limits": (_, code) => passesAsTests(`${code}
      import assert from "node:assert/strict";
      import { test } from "node:test";
      import { rateLimit } from "ratelimit-rs/fetch";
      const handler = rateLimit("sliding 1/day", { key: () => "ada" })(() => new Response());
      const status = async () => (await handler(new Request("http://localhost"))).status;
      for (const name of "ab") test(name, async () => assert.deepEqual([await status(), await status()], [200, 429]));`.replace(/^ +/gm, ""), 2),
    async "Move the clock"(context, code) {
      passesAsTests(code.replace("366d", "minute"), 1);
      const [, middleware] = /`(rateLimit\(.*?\))`/.exec(sections.get(`${TESTS}#Move the clock`));
      const app = await serve(context, `import { ManualClock } from "ratelimit-rs";
        const clock = new ManualClock(0);
        app.use(${middleware});`, "app, clock");
      await limits(app, "/", 1);
      app.clock.advance(366 * 86_400_000);
      await limits(app, "/", 1);
    },
  },
};

/** Checks a section that is not in RECIPES. It must run; if it has a middleware, that must limit `/` as its policy says. */
async function byDefault(context, code) {
  if (!/\brateLimit\b/.test(code)) return load(code, "");
  const [, limit] = /"(?:sliding )?(\d+)\/366d"/.exec(code) ?? assert.fail("add this section to RECIPES");
  seen.peer = `198.51.100.${files}`; // Pages can use the same name in the store.
  await limits(await serve(context, code), "/", Number(limit));
}

const isPasted = (id) => RECIPE_PAGES.includes(id.split("#")[0]);
const checks = new Map([
  ...[...sections.keys()].filter((id) => codeOf(id) !== "" && !isPasted(id)).map((id) => [id, byDefault]),
  ...Object.entries(RECIPES).flatMap(([page, all]) => Object.entries(all).map(([title, check]) => [`${page}#${title}`, check])),
]);

for (const [id, check] of checks) {
  test(`${id} works without a warning`, async (context) => {
    seen.peer = "127.0.0.1";
    await check(context, codeOf(id));
    expectWarnings();
  });
}

const withCode = [...texts.keys()].filter((title) => blocksOf(texts.get(title)).length > 0);
for (const title of new Set([...withCode, ...Object.keys(PASTED)])) {
  test(`the recipe "${title}" works when pasted alone`, async (context) => {
    assert.ok(title in PASTED, "add this recipe to PASTED in recipes-by-task.mjs");
    assert.match(texts.get(title), /^```python\n[^`]*^```\n\n```js$/m, "the Python block must come directly before it");
    const clock = new ManualClock(0);
    context.after(setClock(clock));
    seen.peer = "127.0.0.1";
    await PASTED[title](context, recipeOf(title), clock);
    expectWarnings();
  });
}

test("Fastify accepts the schema of the 429, and keeps the denial's body", async (context) => {
  const app = await serve(context, `import Fastify from "fastify";
    import { rateLimit } from "ratelimit-rs/fastify";
    const app = Fastify();
    await app.register(rateLimit, { limit: "sliding 3/day" });
    app.get("/", { ${inline("Document the 429 in OpenAPI", "schema:")} }, async () => "");`);
  await limits(app, "/", 3);
  assert.equal(JSON.parse((await app.ask("/")).body).status, 429);
});

for (const [id, path] of [[`${QUICK_START}#Share the limit through Redis`, "/"], [`${LOGIN}#Limit failed logins`, "/login"]]) {
  test(`${id} keeps limiting while Redis is down`, async (context) => {
    const own = await startRedis();
    context.after(() => own.server.kill("SIGKILL"));
    const app = await serve(context, codeOf(id).replace(redis.url, own.url));
    const allows = (peer, count) => ((seen.peer = peer), limits(app, path, count, post({ password: "guess" })));
    await allows("203.0.113.1", 5);
    own.server.kill("SIGKILL");
    await once(own.server, "exit");
    await allows("203.0.113.2", 5);
    await allows("203.0.113.1", 0);
    assert.ok(warnings.some(({ message }) => message.includes("cannot be used, so this process counts alone")));
  });
}
