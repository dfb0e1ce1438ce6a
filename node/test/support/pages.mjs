// Finds the pages that have JavaScript. Their imports say which test can run them.
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { readManual, Section } from "./manual.mjs";

const root = join(import.meta.dirname, "../../..");
const git = ["ls-files", "-z", "--cached", "--others", "--exclude-standard", "*.md"];

/** Joins blocks into one program. A name that several blocks import is imported once. */
export function programOf(blocks) {
  const imports = new Set();
  const body = blocks.join("\n").replace(/^import (?:\{ (.*) \}( from .*)|.*);\n/gm, (line, names, from) => {
    for (const each of names?.split(", ").map((name) => `import { ${name} }${from};\n`) ?? [line]) imports.add(each);
    return "";
  });
  return [...imports, body].join("");
}

/** The README shows several runtimes, so each of its blocks stands alone. */
function splitReadme(page) {
  if (page.name !== "README.md") return [page];
  return page.blocks().map((block) => new Section(page.name, undefined, `\`\`\`js\n${block}\`\`\`\n`));
}

function kindOf(name, code) {
  if (name === "docs/guides/migrating-javascript.md") return "migration";
  if (name === "docs/guides/job-queues.md") return "queues";
  // Its blocks continue the quick start, and so import nothing.
  if (name === "docs/guides/proxies.md") return "web";
  if (code.includes('"cloudflare:workers"')) return "worker";
  return /"ratelimit-rs\/(?!wasm|concurrency|prometheus|opentelemetry)/.test(code) ? "web" : "plain";
}

/**
 * Returns the pages of a kind: `plain` needs no framework, `web` has middleware, `worker` needs workerd,
 * `migration` needs other rate limiters, and `queues` is run by tests/queues.
 */
export function pagesOf(kind) {
  return execFileSync("git", git, { cwd: root, encoding: "utf8" })
    .split("\0")
    .filter((name) => name !== "" && existsSync(join(root, name)))
    .map((name) => readManual(name))
    .filter((page) => page.hasBlocks())
    .flatMap(splitReadme)
    .filter((page) => kindOf(page.name, page.blocks().join("")) === kind);
}
