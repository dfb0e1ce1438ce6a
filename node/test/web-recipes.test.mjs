// Runs each web recipe of the pages, and sends requests until one is refused.
import { createAdaptorServer } from "@hono/node-server";
import { HttpException } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { blocksOf, pagesOf } from "./pages.mjs";
import { startRedis } from "./redis.mjs";
import { seen, served, start, statuses } from "./servers.mjs";
import { expectWarnings } from "./web-warnings.mjs";

const modules = join(import.meta.dirname, "node_modules");
const folder = join(modules, ".recipes");
mkdirSync(folder, { recursive: true });
const redis = await startRedis();
after(() => {
  redis.server.kill("SIGKILL");
  rmSync(folder, { recursive: true, force: true });
});

// The periods are made long, so that no window ends and no bucket fills during a test.
const pages = pagesOf("web").map(({ text }) => text).join("")
  .replace(/^```python\n.*?^```$/gms, "")
  .replaceAll("redis://127.0.0.1:6379", redis.url)
  .replace(/(?<=\d\/)(minute|hour|day)(?=")/g, "366d")
  .replace(/(?<=\d\/)(10)?s(?=")/g, "day")
  .replace("15 * 60 * 1000", "366 * 86_400_000");
const titled = pages.split(/^##? /m).map((text) => [text.split("\n")[0], text]);
const sections = new Map(titled);
const codeOf = (title) => blocksOf(sections.get(title)).join("");

/** What recipes without a framework of their own continue. The query says who has logged in. */
const EXPRESS = `import express from "express";
import { rateLimit } from "ratelimit-rs/express";
const app = express().use((request, _, next) => (Object.assign(request, { user: request.query, session: request.query }), next()));
`;

let files = 0;
function write(text, name = `${(files += 1)}.mjs`) {
  const imports = new Set();
  const body = text.replace(/^import .*;\n/gm, (line) => (imports.add(line), ""));
  writeFileSync(join(folder, name), [...imports, body].join(""));
  return join(folder, name);
}
const load = (text, names = "app") => import(pathToFileURL(write(`${text}\nexport { ${names} };`)));

/** Serves the `app` of a recipe. Paths without a route answer 404, which counts as passed. */
async function serve(context, text, names) {
  const { app, ...others } = await load(text.includes("const app") ? text : EXPRESS + text, names);
  await app.ready?.();
  const server = app.server ?? (app.fetch ? createAdaptorServer(app) : createServer(app.callback?.() ?? app));
  return { ...others, ...(await served(context, server)) };
}

/** Checks that so many requests pass, and returns the status of the next. */
async function next(app, path, count, options) {
  const all = await statuses(app, path, count + 1, options);
  const last = all.pop();
  assert.deepEqual(all.filter((status) => [403, 429, 500].includes(status)), [], path);
  return last;
}
const limits = async (...given) => assert.equal(await next(...given), 429, given[1]);
const passes = async (...given) => assert.notEqual(await next(...given), 429, given[1]);
const post = (json) => ({ method: "POST", json });
const header = (name, value) => ({ headers: [[name, value]] });
const onApp = (check) => async (context, code) => check(await serve(context, code));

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

const RECIPES = {
  "JavaScript web services": onApp((app) => limits(app, "/", 100)),
  Express: onApp(async (app) => {
    for (const path of ["/login", "/session"]) {
      await passes(app, path, 6, post({ password: "open sesame" }));
      await limits(app, path, 5, post({ password: "guess" }));
    }
  }),
  Fastify: onApp(async (app) => {
    await limits(app, "/search", 10);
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
    execFileSync(process.execPath, [join(modules, "typescript/bin/tsc"), ...flags], { stdio: "inherit" });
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
  "Who is limited": onApp(async (app) => {
    await limits(app, "/api", 1000, header("x-api-key", "a"));
    assert.equal(await next(app, "/api", 0), 403);
    for (const user of ["ada", "bob"]) await limits(app, `/account?user=${user}`, 20);
    seen.peer = "10.0.0.1";
    for (const path of ["/shop", "/news"]) {
      await limits(app, path, 100, header("x-forwarded-for", "203.0.113.1"));
      await limits(app, path, 0, header("x-forwarded-for", "192.0.2.1, 203.0.113.1"));
      await passes(app, path, 1, header("x-forwarded-for", "203.0.113.2"));
    }
  }),
  async "The decision in a handler"(context, code) {
    const app = await serve(context, codeOf("JavaScript web services") + code);
    assert.equal((await app.ask("/quota")).body, '{"remaining":99}');
    await limits(app, "/quota", 99);
  },
  async "Your own response"(context) {
    const rows = [...sections.get("Your own response").matchAll(/^\| `?(\w+).* \| `(\(.*)` \|$/gm)];
    assert.equal(rows.length, 6);
    for (const [, framework, code] of rows) {
      const name = { Express: "Express 5", Nest: "Nest on Express" }[framework] ?? framework;
      const onDenied = new Function("HttpException", `return ${code}`)(HttpException);
      const app = await start(context, name, () => [{ path: "/", limits: [["sliding 1/day", { key: () => "ada", onDenied }]] }]);
      await limits(app, "/", 1);
      const { headers, body } = await app.ask("/");
      assert.ok(body.includes("slow down") && headers["retry-after"] > 0, name);
    }
  },
  "A limit for each customer": onApp(async (app) => {
    for (const [limit, count] of [[3, 3], [2, 0], [5, 2]]) await limits(app, `/?id=ada&limits=sliding+${limit}/366d`, count);
  }),
  "Plans that count apart": onApp(async (app) => {
    for (const [plan, count] of Object.entries({ free: 10, unknown: 10, trial: 20, paid: 1000 })) {
      await limits(app, `/reports?id=${plan}&plan=${plan}`, count);
    }
    await passes(app, "/reports?id=1&plan=staff", 20);
    seen.peer = "2001:db8:1:2::1";
    await limits(app, "/reports", 10);
    seen.peer = "2001:db8:1:2::2";
    await limits(app, "/reports", 0);
  }),
  async "Several processes"(context, code) {
    for (const count of [5, 0]) await limits(await serve(context, code), "/login", count, post({}));
  },
  async "Test your application"(context, code) {
    const app = await serve(context, `app.use(rateLimit("sliding 1/day"));\n${code}`, "app, enableLimits");
    await passes(app, "/", 2);
    app.enableLimits();
    await limits(app, "/", 1);
  },
  async "Move the clock"(context, code) {
    const app = await serve(context, code, "app, clock");
    await limits(app, "/", 1);
    app.clock.advance(366 * 86_400_000);
    await limits(app, "/", 1);
  },
  "Coming from express-rate-limit": onApp((app) => limits(app, "/", 50)),
  "Coming from @fastify/rate-limit": onApp(async (app) => {
    await passes(app, "/", 100);
    seen.peer = "203.0.113.1";
    await limits(app, "/", 100);
  }),
};

test("each section with code has a test", () => {
  const withCode = titled.filter(([, text]) => blocksOf(text).length > 0).map(([title]) => title);
  assert.deepEqual(withCode.filter((title, index) => !(title in RECIPES) || withCode.indexOf(title) !== index), []);
});

for (const [title, check] of Object.entries(RECIPES)) {
  test(`the recipe "${title}" refuses requests, without a warning`, async (context) => {
    seen.peer = "127.0.0.1";
    await check(context, codeOf(title));
    expectWarnings();
  });
}
