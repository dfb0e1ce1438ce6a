// Checks that each async Express handler in the manual passes its errors to `next`. Express 4 ignores a handler's
// promise, so a rejection would end the process.
import assert from "node:assert/strict";
import { test } from "node:test";
import { changed } from "../../support/manual.mjs";
import { pagesOf } from "../../support/pages.mjs";
import { seen } from "../../support/servers.mjs";
import { configured, exampleSections, RECIPE_PAGES } from "./pasted-recipes.mjs";
import { adapted, files, serve, withCommon } from "./recipes.mjs";

/** An async function that takes a response, with the indented lines that follow. Other frameworks use other names. */
const HANDLER = /\basync (?:function ?\w*)?\([^)]*,\s*(?:response|res)\b.*(?:\n(?: .*)?$)*/gm;
/** Ends where the awaited expression begins, also in `for await`. */
const AWAIT = /\bawait (?:\((?:const|let) .*? of )?/g;
const ROUTE = /\bapp\.(get|post|put|patch|delete)\(\s*"(.*?)"/g;

/** What it takes to pass the checks of all handlers. */
const CREDENTIALS = { headers: [["x-token", "ada-secret"]] };
const BODY = { username: "ada", password: "correct horse" };
const PARAMETER = "314159";
/** Enough to reach an `onDenied`. */
const MAX_ROUNDS = 10;

const APPLICATION = `import express from "express";
import { rateLimit } from "ratelimit-rs/express";
const app = express();
`;

const FAILURE = `
const failure = { isThrown: false, passedOn: [], error: new Error("the handler failed") };
function fail() {
  failure.isThrown = true;
  throw failure.error;
}
app.use((error, request, response, next) => {
  failure.passedOn.push(error);
  response.end();
});`;

/** Returns a copy of the block for each `await` of its handlers, in which that one throws. */
function failingCopies(block) {
  return [...block.matchAll(HANDLER)].flatMap((handler) => {
    const awaits = [...handler[0].matchAll(AWAIT)];
    assert.notEqual(awaits.length, 0, `this handler awaits nothing, so it need not be async:\n${handler[0]}`);
    return awaits.map((match) => {
      const offset = handler.index + match.index + match[0].length;
      return `${block.slice(0, offset)}fail() || ${block.slice(offset)}`;
    });
  });
}

/** Returns a block as a program on Express 4. A recipe stands alone, and any other block continues its section. */
function onExpress4(section, earlierBlocks, block) {
  const isRecipe = RECIPE_PAGES.includes(section.page) || exampleSections.includes(section);
  let code = isRecipe ? configured(block) : adapted(earlierBlocks.join("") + block);
  if (/\bcommon\b/.test(code) && !code.includes("const common")) code = withCommon(code);
  if (!code.includes("const app")) code = APPLICATION + code;
  return changed(code, 'from "express"', 'from "express4"') + FAILURE;
}

async function requestRoutes(app, block) {
  const routes = [...block.matchAll(ROUTE)].map(([, method, path]) => [method.toUpperCase(), path]);
  if (routes.length === 0) routes.push(["GET", "/"]);
  for (const [method, path] of routes) {
    const json = method === "GET" ? undefined : BODY;
    await app.ask(path.replace(/:\w+/g, PARAMETER), { ...CREDENTIALS, method, json });
  }
}

async function assertPassesErrorOn(context, program, block) {
  const app = await serve(context, program, "app, failure");
  const { failure } = app;
  seen.peer = `2001:db8:e:${files}::1`; // A new client, because the copies use the same names in the store.
  for (let round = 0; round < MAX_ROUNDS && !failure.isThrown; round++) await requestRoutes(app, block);
  assert.ok(failure.isThrown, `no request reached the failure, so extend this test:\n${block}`);
  assert.deepEqual(failure.passedOn, [failure.error], block);
}

test("the error of each async Express handler reaches next", async (context) => {
  const pages = ["plain", "web", "worker", "migration"].flatMap(pagesOf);
  const sections = pages.flatMap((page) => page.sections()).filter((section) => section.hasBlocks());
  let failures = 0;
  for (const section of [...sections, ...exampleSections]) {
    const blocks = section.blocks();
    for (const [index, block] of blocks.entries()) {
      for (const copy of failingCopies(block)) {
        failures += 1;
        const program = onExpress4(section, blocks.slice(0, index), copy);
        await context.test(section.name, (subtest) => assertPassesErrorOn(subtest, program, copy));
      }
    }
  }
  assert.notEqual(failures, 0, "found no async handler");
});
