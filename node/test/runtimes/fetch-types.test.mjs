// The types of a wrapped handler's second argument in Deno and SvelteKit, and of the examples that need these packages.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { changed, readExample, readManual } from "../support/manual.mjs";
import { project } from "../support/project.mjs";
import { packageOf } from "./packages.mjs";

const modules = join(import.meta.dirname, "node_modules");
// Deno checks no file inside node_modules.
const { folder: cwd } = await project({});
for (const name of [
  "@sveltejs",
  "svelte",
  "@types",
  "nitro",
  "nitropack",
  "http-proxy-middleware",
  "socket.io",
  "ws",
]) {
  symlinkSync(join(modules, name), join(cwd, "node_modules", name));
}
symlinkSync(packageOf("h3", "nitropack"), join(cwd, "node_modules/h3"));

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

function typeErrorsOf(program) {
  const tools = join(import.meta.dirname, "../node_modules");
  const flags = "--noEmit --strict --skipLibCheck --module nodenext --target es2022 --types node --ignoreConfig";
  const tsc = [join(tools, "typescript/bin/tsc"), "--typeRoots", join(tools, "@types"), ...flags.split(" ")];
  return errorsOf(program, process.execPath, ...tsc);
}

test("the SvelteKit example compiles only if its handler declares the second argument", () => {
  const example = readExample("sveltekit/hooks.server.ts");
  const program = changed(example, 'import { building } from "$app/env";', "declare const building: boolean;");
  assert.equal(typeErrorsOf(program), undefined);
  assert.match(typeErrorsOf(changed(program, "_, event: RequestEvent", "")), /TS2554/);
});

test("the Nitro examples compile", () => {
  assert.equal(typeErrorsOf(`import "nitro/types";\n${readExample("nitro/ratelimit.ts")}`), undefined);
  assert.equal(typeErrorsOf(`import "nitropack/types";\n${readExample("nitro/nitro-2.ts")}`), undefined);
});

test("the example for WebSocket handshakes compiles", () => {
  assert.equal(typeErrorsOf(readExample("websockets/handshakes.ts")), undefined);
});
