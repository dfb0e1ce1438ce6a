// Compiles the programs of tests/released with the declarations of the installed package, and runs them.
import { execFileSync } from "node:child_process";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";

const modules = join(import.meta.dirname, "node_modules");
const folder = join(modules, ".released");
cpSync(join(import.meta.dirname, "../../tests/released/javascript"), folder, { recursive: true });
after(() => rmSync(folder, { recursive: true, force: true }));

const node = (...args) => execFileSync(process.execPath, args, { cwd: folder, stdio: ["ignore", 2, 2] });
const STRICT = ["--ignoreConfig", "--strict", "--exactOptionalPropertyTypes", "--target", "es2022", "--module", "nodenext",
  "--lib", "es2022,esnext.disposable,dom"];

for (const [name, ...flags] of [
  ["program", "--types", ""], ["quotas", "--types", ""], ["edge", "--types", ""], ["web", "--types", "node", "--skipLibCheck"],
  ["usage", "--types", ""],
  ["held", "--types", ""],
  ["clocks", "--types", ""],
  ["metrics", "--types", "node", "--skipLibCheck"],
  ["web-settle", "--types", "node", "--skipLibCheck"],
  ["pacing", "--types", ""],
  ["commands", "--types", "node", "--skipLibCheck"],
  ["errors", "--types", "node", "--skipLibCheck"],
  ["web-entries", "--types", "node", "--skipLibCheck"],
]) {
  test(`the released ${name}.mts compiles and runs`, () => {
    node(join(modules, "typescript/bin/tsc"), ...STRICT, ...flags, `${name}.mts`);
    node(`${name}.mjs`);
  });
}
