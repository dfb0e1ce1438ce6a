// Reads the web recipes from the pages, and serves them.
import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after } from "node:test";
import { pathToFileURL } from "node:url";
import { createAdaptorServer } from "@hono/node-server";
import { readManual } from "../../support/manual.mjs";
import { programOf } from "../../support/pages.mjs";
import { startRedis } from "../../support/redis.mjs";
import { served, statuses } from "../../support/servers.mjs";
import { addLongDeadlines } from "../../support/time.mjs";

export const modules = join(import.meta.dirname, "../node_modules");
export const folder = join(modules, ".recipes");
mkdirSync(folder, { recursive: true });
export const redis = await startRedis();
after(() => {
  redis.server.kill("SIGKILL");
  rmSync(folder, { recursive: true, force: true });
});

/** Fills in the key of the manual's configuration as a reader does, for proxies in 10.0.0.0/8. */
export const behindProxy = (code) =>
  code.replaceAll("clientIp = byIp()", 'clientIp = byIp({ trustedProxies: ["10.0.0.0/8"] })');

/** Prepares code for a test. Periods are made long, so that no window ends and no bucket fills. */
export const adapted = (code) =>
  behindProxy(code)
    .replace(/^app\.listen\(.*\n/gm, "")
    .replaceAll("redis://127.0.0.1:6379", redis.url)
    .replace(/(?<=\d\/)(minute|hour|day)(?=")/g, "366d")
    .replace(/(?<=\d\/)(10)?s(?=")/g, "day")
    .replace("15 * 60 * 1000", "366 * 86_400_000");

export const codeOf = (section) => adapted(section.blocks().join(""));

export const WEB = "docs/languages/javascript-web.md";

/** Returns code below the configuration of javascript-web.md, with `byIp` from the code's own framework. */
export function withCommon(code, entry = /ratelimit-rs\/(fastify|koa|hono)/.exec(code)?.[1] ?? "express") {
  return codeOf(readManual(WEB, "One configuration")).replace(/express";.*/, `${entry}";`) + code;
}

/** What recipes without a framework of their own continue. The query says who has logged in. */
const EXPRESS = `import express from "express";
import { rateLimit } from "ratelimit-rs/express";
const app = express().use((request, _, next) => (Object.assign(request, { user: request.query, session: request.query }), next()));
`;

export let files = 0;
export function write(text, name = `${files}.mjs`) {
  files += 1;
  writeFileSync(join(folder, name), addLongDeadlines(programOf([text])));
  return join(folder, name);
}
export const load = (text, names = "app") => import(pathToFileURL(write(`${text}\nexport { ${names} };`)));

/** Serves the `app` of a recipe. Paths without a route answer 404, which counts as passed. */
export async function serve(context, text, names) {
  const { app, ...others } = await load(text.includes("const app") ? text : EXPRESS + text, names);
  await app.ready?.();
  const server = app.server ?? (app.fetch ? createAdaptorServer(app) : createServer(app.callback?.() ?? app));
  return { ...others, ...(await served(context, server)) };
}

/** Checks that so many requests pass, and returns the status of the next. */
export async function next(app, path, count, options) {
  const all = await statuses(app, path, count + 1, options);
  const last = all.pop();
  assert.deepEqual(
    all.filter((status) => [403, 429, 500].includes(status)),
    [],
    path,
  );
  return last;
}
export const limits = async (...given) => assert.equal(await next(...given), 429, given[1]);
export const passes = async (...given) => assert.notEqual(await next(...given), 429, given[1]);
export const post = (json) => ({ method: "POST", json });
export const header = (name, value) => ({ headers: [[name, value]] });
export const from = (address, json) => ({ ...header("x-forwarded-for", address), ...(json && post(json)) });
export const onApp = (check) => async (context, code) => check(await serve(context, code));
