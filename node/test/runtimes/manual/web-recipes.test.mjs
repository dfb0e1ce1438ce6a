// Runs each web recipe of the pages, and sends requests until one is denied.
import { createAdaptorServer } from "@hono/node-server";
import { NestFactory } from "@nestjs/core";
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { ManualClock } from "ratelimit-rs";
import { setClock } from "ratelimit-rs/testing";
import { changed, readExample, readManual } from "../../support/manual.mjs";
import { pagesOf } from "../../support/pages.mjs";
import { startRedis } from "../../support/redis.mjs";
import { seen, served } from "../../support/servers.mjs";
import { expectWarnings, warnings } from "../../support/web-warnings.mjs";
import { EXAMPLES, RECIPE_PAGES, SITE_LIMIT, configured, inline, paste, recipeOf, recipeSections, sectionOf } from "./pasted-recipes.mjs";
import "./recipes-ban.mjs";
import { ATTACHING, PASTED } from "./recipes-by-task.mjs";
import "./recipes-disconnects.mjs";
import "./recipes-handler-errors.mjs";
import "./recipes-in-outage.mjs";
import "./recipes-nest-escapes.mjs";
import "./recipes-proxied-sockets.mjs";
import "./recipes-socket-io.mjs";
import { WEBSOCKETS } from "./recipes-websockets.mjs";
import {
  WEB, adapted, codeOf, files, folder, from, header, limits, load, modules, next, onApp, passes, redis,
  serve, withCommon, write,
} from "./recipes.mjs";
import { startWorker } from "../workerd.mjs";

const QUICK_START = "docs/quickstart/javascript.md";
// tests/logins runs this page.
const LOGIN = "docs/guides/login.md";

const YOURS = `import { type ExecutionContext, Module } from "@nestjs/common";
${withCommon("", "nest").replace("const common", "export const common")}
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

/** Each check gets a new client, because the sections use the same names in the store. */
const onTwoInstances = (check) => async (context, code) =>
  check(await serve(context, code), await serve(context, code), `2001:db8:${files}::1`);

const FRAMEWORKS = {
  Express: onTwoInstances(async (first, second, client) => {
    await limits(first, "/reports", 5, from(client, {}));
    await limits(second, "/reports", 0, from(client, {}));
    await limits(second, "/", 95, from(client));
  }),
  Fastify: (context, code) => onTwoInstances(async (first, second, client) => {
    await limits(first, "/search", 10, from(client));
    await limits(second, "/search", 0, from(client));
    assert.equal(await next(first, "/exports", 0, from(client, {})), 403);
    for (const id of ["ada", "bob"]) await limits(first, `/exports?id=${id}`, 5, from(client, {}));
    await limits(second, "/", 80, from(client));
    await passes(second, "/health", 1, from(client));
  })(context, `${code}app.addHook("preValidation", async (request) => { request.user = request.query; });`),
  Koa: onTwoInstances(async (first, second, client) => {
    await limits(first, "/", 100, from(client));
    await limits(second, "/", 0, from(client));
  }),
  Hono: onTwoInstances(async (first, second, client) => {
    await limits(first, "/uploads", 5, from(client, {}));
    await limits(second, "/uploads", 0, from(client, {}));
    await limits(second, "/", 95, from(client));
  }),
  "Workers, Deno and Bun"(_, code) {
    const file = write(`${code}
      const { addr } = Deno.serve({ port: 0, hostname: "127.0.0.1", onListen() {} }, handler);
      for (let call = 0; call <= 100; call++) console.log(String((await fetch("http://127.0.0.1:" + addr.port)).status));
      Deno.exit();`);
    const flags = ["run", "--no-prompt", "--allow-net=127.0.0.1", "--node-modules-dir=manual", file];
    assert.equal(execFileSync(join(modules, ".bin/deno"), flags, { encoding: "utf8", cwd: folder }), `${"200\n".repeat(100)}429\n`);

    // Bun's route and its `fetch` take turns, so the 101st request is denied only if they share the counter.
    // The program exits before Bun serves its default export.
    const withRoutes = write(`${code}
      const search = () => new Response("found");
      const options = { ${readManual(WEB, "Workers, Deno and Bun").inline("routes:")} };
      const { url } = Bun.serve({ port: 0, hostname: "127.0.0.1", fetch: handler, ...options });
      for (let call = 0; call <= 100; call++) {
        const response = await fetch(new URL(call % 2 === 0 ? "/search" : "/", url));
        console.log(response.ok ? await response.text() : String(response.status));
      }
      process.exit();`);
    const printed = execFileSync(join(modules, ".bin/bun"), ["run", withRoutes], { encoding: "utf8", cwd: folder });
    assert.equal(printed, `${"found\nhello\n".repeat(50)}429\n`);
  },
  async Next(context, code) {
    for (const [name, count] of Object.entries({ middleware: 1000, GET: 10 })) {
      const app = await served(context, createAdaptorServer({ fetch: (await load(code, ""))[name] }));
      await limits(app, "/", count, header("x-forwarded-for", "203.0.113.1"));
      await passes(app, "/", 1, header("x-forwarded-for", "203.0.113.2"));
    }
  },
  async Nest(context, code) {
    const flags = ["--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2022", "--types", "node",
      "--experimentalDecorators", "--ignoreConfig", write(YOURS, "yours.mts"), write(code, "nest.mts")];
    execFileSync(process.execPath, [join(import.meta.dirname, "../../node_modules/typescript/bin/tsc"), ...flags], { stdio: "inherit" });
    const { AppModule, ConfiguredModule } = await import(pathToFileURL(join(folder, "nest.mjs")));
    const run = async (module) => served(context, (await (await NestFactory.create(module, { logger: false })).init()).getHttpServer());
    const app = await run(AppModule);
    await limits(app, "/products", 100, from("203.0.113.50"));
    await passes(app, "/health", 100);
    await limits(app, "/login", 5, from("203.0.113.50", {}));
    await limits(app, "/orders?id=1", 200);
    await passes(app, "/orders?id=2", 1);
    await limits(await run(ConfiguredModule), "/products", 3);
    await limits(await run(ConfiguredModule), "/products", 0);
  },
};

const PLANS = {
  async "A limit for each customer"(context, code) {
    const app = await serve(context, code.replace("}/minute", "}/366d"));
    for (const [limit, count] of [[3, 3], [2, 0], [5, 2]]) await limits(app, `/api?id=ada&perMinute=60&perMonth=${limit}`, count);
    const { used, limit } = await (await fetch(`http://127.0.0.1:${app.port}/usage?id=ada&perMonth=9`)).json();
    assert.deepEqual([used, limit], [5, 9]);
  },
  async "Plans with separate counters"(context, code) {
    const app = await serve(context, code.replace("1000/", "30/"));
    for (const [plan, count] of Object.entries({ free: 10, unknown: 10, trial: 20, paid: 30 })) {
      await limits(app, `/reports?id=${plan}&plan=${plan}`, count);
    }
    await passes(app, "/reports?id=1&plan=staff", 20);
  },
};

const TESTS = "docs/guides/tests.md";

/** The check of each section, by page and title. */
const RECIPES = {
  [QUICK_START]: {
    "Share the limit through Redis": sharesLimit(5),
    "Limit one route, and exempt another": onApp(async (app) => {
      const client = "2001:db8:a::1";
      await limits(app, "/reports", 2, from(client, {}));
      await limits(app, "/", 3, from(client));
      assert.equal(await next(app, "/health", 8, from(client)), 200);
    }),
  },
  [WEB]: { ...FRAMEWORKS, ...ATTACHING, ...WEBSOCKETS },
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
      const middleware = adapted(readManual(TESTS, "Move the clock").inline("rateLimit("));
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

const checks = new Map();
for (const page of pagesOf("web")) {
  if (page.name === LOGIN || RECIPE_PAGES.includes(page.name)) continue;
  for (const section of page.sections()) {
    if (section.hasBlocks()) checks.set(section.name, { section, check: byDefault });
  }
}
for (const [page, all] of Object.entries(RECIPES)) {
  for (const [title, check] of Object.entries(all)) {
    const section = readManual(page, title);
    checks.set(section.name, { section, check });
  }
}

for (const { section, check } of checks.values()) {
  test(`${section.name} works without a warning`, async (context) => {
    seen.peer = "10.0.0.1";
    const code = codeOf(section);
    const needsCommon = /\bcommon\b/.test(code) && !/const common|common \} from/.test(code);
    await check(context, needsCommon ? withCommon(code) : code);
    expectWarnings();
  });
}

const withCode = recipeSections.filter((section) => section.hasBlocks()).map(({ heading }) => heading);
for (const title of new Set([...withCode, ...Object.keys(PASTED)])) {
  test(`the recipe "${title}" works when pasted alone`, async (context) => {
    assert.ok(title in PASTED, "add this recipe to recipes-by-task.mjs or recipes-proxies.mjs");
    assert.ok(title in EXAMPLES || sectionOf(title).hasTabs(), "the Python block must come directly before it");
    const clock = new ManualClock(0);
    context.after(setClock(clock));
    seen.peer = "127.0.0.1";
    await PASTED[title](context, recipeOf(title), clock);
    expectWarnings();
  });
}

for (const title of withCode.filter((each) => !recipeOf(each).includes("byIp(") && each !== "Find the number of proxies")) {
  test(`the recipe "${title}" keeps the proxies and the store`, async (context) => {
    const recipe = recipeOf(title);
    const name = randomUUID().slice(0, 8);
    const code = (recipe.includes('name: "api"') ? recipe : SITE_LIMIT + recipe).replace('"api"', `"${name}"`);
    const app = await paste(context, configured(code.replaceAll("/minute", "/366d"), redis.url));
    const [, method, path] = /app\.(get|post)\("(.*?)"/.exec(recipe) ?? ["", "get", "/"];
    const headers = [["x-forwarded-for", "203.0.113.1"], ["x-token", "ada-secret"], ["x-api-key", "key-of-ada"]];
    seen.peer = "10.0.0.1";
    assert.equal((await app.ask(path, { method: method.toUpperCase(), headers })).status, 200);
    assert.match(execFileSync("redis-cli", ["-u", redis.url, "keys", `*${name}*`], { encoding: "utf8" }), /rl1/);
    expectWarnings();
  });
}

test("each program in examples/recipes starts and responds", async (context) => {
  const all = readdirSync(join(import.meta.dirname, "../../../../examples/recipes")).filter((file) => file.endsWith(".mjs"));
  assert.deepEqual(all.sort(), Object.values(EXAMPLES).sort());
  for (const file of all) {
    const program = adapted(changed(readExample(`recipes/${file}`), "redis://127.0.0.1:6379", "memory://"))
      .replace(/name: "(?=[a-z])/g, `name: "${randomUUID()}.`);
    const [, method, path] = /app\.(get|post)\("(.*?)"/.exec(program);
    const request = { method: method.toUpperCase(), ...header("x-token", "ada-secret") };
    seen.peer = "192.0.2.1";
    assert.equal((await (await serve(context, program)).ask(path, request)).status, 200, file);
  }
  expectWarnings();
});

test("the recipes that read the address work in a worker without nodejs_compat", async (context) => {
  const [allowlist, skip] = ["const ", "skip: "].map((start) => inline("Exempt or deny some addresses", start));
  const worker = await startWorker(context, `import { byIp, rateLimit } from "ratelimit-rs/fetch";
    const [clientIp, common, limits] = [byIp(), {}, []];
    ${allowlist};
    limits.push(rateLimit("sliding 2/day", { key: clientIp, ${skip} }));
    const abusers = new Set(["198.51.100.7", "2001:db8:bad:1::/64"]);
    limits.push(rateLimit("0/day", { key: clientIp, ${changed(skip, "office", "!abusers")} }));
    ${recipeOf("Hash the addresses").replace(/^app\.get.*/m, "").replace("app.use", "limits.push").replace("/minute", "/day")}
    export default { fetch: limits.reduce((handler, limited) => limited(handler), () => new Response()) };`);
  const expected = { "203.0.113.7": 5, "2001:db8:1:2::7": 5, "192.0.2.1": 2, "198.51.100.7": 0, "2001:db8:bad:1::7": 0 };
  for (const [address, count] of Object.entries(expected)) {
    for (let call = 0; call <= count; call++) {
      const { status } = await worker.fetch("/", { headers: { "cf-connecting-ip": address } });
      assert.equal(status, call < count ? 200 : 429, address);
    }
  }
});

test("Fastify accepts the schema of the 429, and keeps the denial's body", async (context) => {
  const app = await serve(context, `import Fastify from "fastify";
    import { rateLimit } from "ratelimit-rs/fastify";
    const app = Fastify();
    await app.register(rateLimit, { limit: "sliding 3/day" });
    app.get("/", { ${inline("Document the 429 in OpenAPI", "schema:")} }, async () => "");`);
  await limits(app, "/", 3);
  assert.equal(JSON.parse((await app.ask("/")).body).status, 429);
});

test("in Fastify, a denial reaches only the onRequest hooks of earlier plugins", async (context) => {
  const app = await serve(context, `import Fastify from "fastify";
    import { rateLimit } from "ratelimit-rs/fastify";
    const app = Fastify();
    app.addHook("onRequest", async (_, reply) => { reply.header("x-earlier", "yes"); });
    await app.register(rateLimit, { limit: "sliding 3/day" });
    app.addHook("onRequest", async (_, reply) => { reply.header("x-later", "yes"); });
    app.get("/", async () => "");`);
  await limits(app, "/", 3);
  const { headers } = await app.ask("/");
  assert.deepEqual([headers["x-earlier"], headers["x-later"]], ["yes", undefined]);
});

test("the quick start keeps limiting while Redis is down", async (context) => {
  const own = await startRedis();
  context.after(() => own.server.kill("SIGKILL"));
  const app = await serve(context, codeOf(readManual(QUICK_START, "Share the limit through Redis")).replace(redis.url, own.url));
  const allows = (peer, count) => ((seen.peer = peer), limits(app, "/", count));
  await allows("203.0.113.1", 5);
  own.server.kill("SIGKILL");
  await once(own.server, "exit");
  await allows("203.0.113.2", 5);
  await allows("203.0.113.1", 0);
  assert.ok(warnings.some(({ message }) => message.includes("cannot be used, so this process counts alone")));
});
