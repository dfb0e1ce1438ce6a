// Pastes one recipe into the quick start's application, and serves it.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { blocksOf } from "../support/pages.mjs";
import { served } from "../support/servers.mjs";
import { addLongDeadlines } from "../support/time.mjs";
import { folder } from "./recipes.mjs";

export const RECIPE_PAGES = ["docs/guides/recipes.md", "docs/guides/proxies.md"];
const LIMIT_LINE = /^app\.use\(rateLimit\(.*\n/m;

const read = (page) => readFileSync(join(import.meta.dirname, "../../..", page), "utf8");

/** The text of each section, by title. */
export const texts = new Map(
  RECIPE_PAGES.flatMap((page) => read(page).split(/^##+ /m)).map((text) => [text.split("\n")[0], text]),
);

/** Returns the only JavaScript block of a section. */
export function recipeOf(title) {
  const blocks = blocksOf(texts.get(title));
  assert.equal(blocks.length, 1, title);
  return blocks[0];
}

/** Returns the code in a section's sentences or tables that begins so. */
export function inline(title, start) {
  const prose = texts.get(title).replace(/^```.*?^```$/gms, "");
  const found = prose.split("`").filter((code, index) => index % 2 === 1 && code.startsWith(start));
  assert.equal(new Set(found).size, 1, start);
  return found[0];
}

/** Returns the code with a part replaced, which must be there. */
export function changed(code, part, replacement) {
  const result = code.replace(part, () => replacement);
  assert.notEqual(result, code, String(part));
  return result;
}

let programs = 0;

/** Serves the quick start with `code` in place of its limit. Unlike `serve`, this adds and merges no imports. */
export async function paste(context, code, names = "") {
  const [application] = blocksOf(read("docs/quickstart/javascript.md"));
  const program = changed(changed(application, /^app\.listen\(.*\n/m, `export { app, ${names} };`), LIMIT_LINE, code);
  programs += 1;
  const file = join(folder, `pasted-${programs}.mjs`);
  writeFileSync(file, addLongDeadlines(program));
  const { app, ...others } = await import(pathToFileURL(file));
  return { ...others, ...(await served(context, createServer(app))) };
}
