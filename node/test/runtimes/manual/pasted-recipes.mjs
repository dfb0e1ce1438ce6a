// Pastes one recipe into the quick start's application, and serves it.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { changed, readExample, readManual, Section } from "../../support/manual.mjs";
import { served } from "../../support/servers.mjs";
import { addLongDeadlines } from "../../support/time.mjs";
import { behindProxy, folder } from "./recipes.mjs";

export const RECIPE_PAGES = ["docs/guides/recipes.md", "docs/guides/proxies.md"];
const REDIS = "redis://127.0.0.1:6379";
const LIMIT_LINE = /^app\.use\(rateLimit\(.*\n/m;

// The recipe for server-side rendering needs it to start.
process.env.SITE_SECRET = randomUUID();

/** The recipes that are files in examples/recipes, by the title under which tests paste them. */
export const EXAMPLES = {
  "Count by address and user together": "address-and-user.mjs",
  "Degrade instead of denying": "soft-limit.mjs",
  "Delay requests instead of denying": "delayed-requests.mjs",
  "Hash the addresses": "hashed-ip.mjs",
  "Make retries count": "counted-retries.mjs",
  "Read the remaining requests in a handler": "remaining-requests.mjs",
  "Reset a client": "reset-client.mjs",
  "Server-side rendering": "site-secret.mjs",
};

/** The parts of an example that the quick start's application and configuration replace. */
const SETUP = [
  /^import express .*\n/m,
  /byIp, /,
  /^const app = .*\nconst clientIp = .*\nconst common = .*\n/m,
  /^app\.listen\(.*\n/m,
];

/** Returns an example as a section: its opening comment is the text, and its recipe is the block. */
function sectionOfExample([title, file]) {
  const [, comment, program] = /^((?:\/\/[^\n]*\n)+)(.*)/s.exec(readExample(`recipes/${file}`));
  let code = program;
  for (const part of SETUP) code = changed(code, part, "");
  code = changed(code, /^import \{ rateLimit \}.*\n|, rateLimit(?= \})/m, "");
  return new Section(`examples/recipes/${file}`, title, `${comment}\n\`\`\`js\n${code}\`\`\`\n`);
}

export const exampleSections = Object.entries(EXAMPLES).map(sectionOfExample);

/** The examples, and the sections of these pages, each without its subsections. */
export const recipeSections = [...exampleSections, ...RECIPE_PAGES.flatMap((page) => readManual(page).sections(6))];

export function sectionOf(title) {
  const section = recipeSections.find(({ heading }) => heading === title);
  assert.ok(section, `${RECIPE_PAGES.join(" and ")} have no heading "${title}"`);
  return section;
}

/** Returns the only JavaScript block of a section. */
export const recipeOf = (title) => sectionOf(title).block();

/** Returns the code in a section's sentences or tables that begins so. */
export const inline = (title, start) => sectionOf(title).inline(start);

const quickStart = readManual("docs/quickstart/javascript.md");
const APPLICATION = quickStart.section("Add a limit").block();
const WITH_STORE = quickStart.section("Share the limit through Redis").block();
const CONFIGURATION = WITH_STORE.replace(LIMIT_LINE, "");

/** The quick start's limit of 5 requests a minute, which needs its configuration. */
export const [SITE_LIMIT] = LIMIT_LINE.exec(WITH_STORE);

function withConfiguration(code) {
  if (!code.includes("byIp(")) return CONFIGURATION + code;
  if (code.includes("rateLimit")) return code;
  // Only a key, which replaces that of the first recipe.
  return changed(recipeOf("Your configuration"), /^const clientIp = .*\n/m, code);
}

/**
 * Returns a recipe below the quick start's configuration, unless it has its own. Without a `store`, it counts in
 * `memory://`, under new names.
 */
export function configured(code, store) {
  const program = behindProxy(withConfiguration(code));
  if (!program.includes(REDIS)) return program;
  if (store !== undefined) return program.replace(REDIS, store);
  return program.replace(REDIS, "memory://").replace(/name: "(?=[a-z])/g, `name: "${randomUUID()}.`);
}

let programs = 0;

/** Serves the quick start with `code` in place of its limit. Unlike `serve`, this merges no imports. */
export async function paste(context, code, names = "") {
  const application = changed(APPLICATION, /^app\.listen\(.*\n/m, `export { app, ${names} };`);
  const program = changed(application, LIMIT_LINE, configured(code));
  programs += 1;
  const file = join(folder, `pasted-${programs}.mjs`);
  writeFileSync(file, addLongDeadlines(program));
  const { app, ...others } = await import(pathToFileURL(file));
  return { ...others, ...(await served(context, createServer(app))) };
}
