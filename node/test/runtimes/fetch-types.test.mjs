// The manual's advice for a wrapped handler's second argument, with the types of Deno and SvelteKit.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { changed, readManual } from "../support/manual.mjs";
import { project } from "../support/project.mjs";

const modules = join(import.meta.dirname, "node_modules");
// Deno checks no file inside node_modules.
const { folder: cwd } = await project({});
for (const name of ["@sveltejs", "svelte"]) symlinkSync(join(modules, name), join(cwd, "node_modules", name));

/** Checks the types of a program with a command, and returns what that has printed if it fails. */
function errorsOf(program, command, ...flags) {
  writeFileSync(join(cwd, "program.mts"), program);
  const { status, stdout, stderr } = spawnSync(command, [...flags, "program.mts"], { cwd, encoding: "utf8" });
  return status === 0 ? undefined : `${stdout}${stderr}`;
}

test("a router in Deno can pass the second argument only to a handler that declares it", () => {
  const advised = readManual("docs/languages/javascript-web.md", "Workers, Deno and Bun").inline("limited((");
  const program = `import { rateLimit } from "ratelimit-rs/fetch";
    const limited = rateLimit("sliding 100/minute");
    const search = ${changed(advised, "…", "new Response(request.url)")};
    Deno.serve((request, info) => search(request, info));`;
  const deno = [join(modules, ".bin/deno"), "check", "--node-modules-dir=manual"];
  assert.equal(errorsOf(program, ...deno), undefined);
  assert.match(errorsOf(changed(program, ", _info: unknown", ""), ...deno), /TS2554/);
});

test("the SvelteKit recipe compiles with the advised types", () => {
  const section = readManual("docs/languages/javascript-frameworks.md", "SvelteKit");
  let program = `import type { Handle, RequestEvent } from "@sveltejs/kit";\n${section.block()}`;
  program = changed(program, 'import { building } from "$app/environment";', "declare const building: boolean;");
  program = changed(program, "const handle", "const handle: Handle");
  program = changed(program, "rateLimit(", changed(section.inline("rateLimit<"), "…)", ""));
  program = changed(program, "limited(() => resolve(event))", section.inline("limited(("));
  const tools = join(import.meta.dirname, "../node_modules");
  const flags = "--noEmit --strict --skipLibCheck --module nodenext --target es2022 --types node --ignoreConfig";
  const tsc = [join(tools, "typescript/bin/tsc"), "--typeRoots", join(tools, "@types"), ...flags.split(" ")];
  assert.equal(errorsOf(program, process.execPath, ...tsc), undefined);
  assert.match(errorsOf(changed(program, "_, event: RequestEvent", ""), process.execPath, ...tsc), /TS2554/);
});
