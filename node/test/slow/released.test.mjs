// Compiles the programs of tests/released with the declarations of the installed package, and runs them.
import { execFileSync } from "node:child_process";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";

const modules = join(import.meta.dirname, "../node_modules");
const folder = join(modules, ".released");
cpSync(join(import.meta.dirname, "../../../tests/released/javascript"), folder, { recursive: true });
after(() => rmSync(folder, { recursive: true, force: true }));

const node = (...args) => execFileSync(process.execPath, args, { cwd: folder, stdio: ["ignore", 2, 2] });
const STRICT = ["--ignoreConfig", "--strict", "--exactOptionalPropertyTypes", "--target", "es2022", "--module", "nodenext",
  "--lib", "es2022,esnext.disposable,dom"];

for (const [flags, names] of [
  [["--types", "", "--skipDefaultLibCheck"], ["program", "quotas", "stores", "edge", "pacing", "helpers"]],
  [["--types", "node", "--skipLibCheck"], ["web", "metrics", "web-settle", "commands", "errors", "web-entries", "web-migration", "warnings", "concurrency", "web-client-ip"]],
]) {
  test(`the released programs compile: ${names.join(", ")}`, async (context) => {
    node(join(modules, "typescript/bin/tsc"), ...STRICT, ...flags, ...names.map((name) => `${name}.mts`));
    for (const name of names) await context.test(`the released ${name}.mts runs`, () => void node(`${name}.mjs`));
  });
}
