// Builds `node/dist`: types with tsc, code with esbuild. Needs the WebAssembly module of `make build-wasm`.
import { build } from "esbuild";
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { empty, target } from "./stage.mjs";

const test = dirname(fileURLToPath(import.meta.url));
const node = dirname(test);
const root = dirname(node);
const dist = join(node, "dist");

const run = (command, args, cwd = root) => execFileSync(command, args, { cwd, stdio: "inherit" });

/** Bundles one entry point. It contains the WebAssembly module, except for workers, which import it. */
const bundle = (entry, file, format, inline = true) =>
  build({
    entryPoints: [join(node, "src", entry)],
    outfile: join(dist, file),
    bundle: true,
    format,
    target: "es2022",
    platform: "neutral",
    charset: "utf8",
    logLevel: "warning",
    ...(inline ? { loader: { ".wasm": "binary" } } : { external: ["*.wasm", "*.wasm?module"] }),
  });

/** Builds the middlewares. Their modules stay separate, so that all frameworks share them. */
async function middlewares(format) {
  const extension = format === "esm" ? ".mjs" : ".cjs";
  const folder = join(node, "src/web");
  const siblings = {
    name: "siblings",
    setup(build) {
      build.onResolve({ filter: /^\.\.?\/.*\.js$/ }, ({ path }) => ({
        path: `./${basename(path, ".js")}${extension}`, external: true,
      }));
    },
  };
  const options = { bundle: true, format, target: "es2022", platform: "neutral", charset: "utf8", logLevel: "warning" };
  await build({
    ...options, entryPoints: readdirSync(folder).filter((name) => name.endsWith(".ts")).map((name) => join(folder, name)),
    outdir: join(dist, "web"), outExtension: { ".js": extension }, external: ["@nestjs/*", "node:*"], plugins: [siblings],
  });
  const { internal } = await import(`${join(dist, "wasm.mjs")}?${Date.now()}`);
  const names = Object.keys(internal).join(", ");
  await build({
    ...options, stdin: { contents: `import { internal } from "ratelimit-rs"; export const { ${names} } = internal;` },
    outfile: join(dist, `web/internal${extension}`), external: ["ratelimit-rs"],
  });
}

async function command() {
  await build({
    entryPoints: [join(node, "src/entry-command.ts")], outfile: join(dist, "command.mjs"),
    bundle: true, format: "esm", target: "es2022", platform: "node", charset: "utf8", logLevel: "warning",
  });
}

async function code() {
  await bundle("entry-node.ts", "node.cjs", "cjs");
  await bundle("entry-wasm.ts", "wasm.mjs", "esm");
  await bundle("entry-wasm.ts", "wasm.cjs", "cjs");
  await bundle("entry-workerd.ts", "workerd.mjs", "esm", false);
  await bundle("entry-edge.ts", "edge.mjs", "esm", false);
  const names = Object.keys((await import(`${join(dist, "wasm.mjs")}?${Date.now()}`)));
  const named = names.filter((name) => name !== "default").join(", ");
  // Both import and require use the same file, so that there is only one class Limiter.
  const exported = [`export const { ${named} } = ratelimit;`, "export default ratelimit.Limiter;"];
  const lines = ['import ratelimit from "./node.cjs";', ...exported];
  writeFileSync(join(dist, "node.mjs"), [...lines, ""].join("\n"));
}

function types() {
  // The compiler looks for the types of frameworks in the folders above the sources.
  const modules = join(node, "node_modules");
  if (!existsSync(modules)) symlinkSync(join(test, "node_modules"), modules, "junction");
  for (const project of [node, join(node, "src/web")]) {
    run(process.execPath, [join(test, "node_modules/typescript/bin/tsc"), "--pretty", "false", "--project", project]);
  }
  // Both module systems have the same declarations. The package.json beside them says which system it is.
  cpSync(join(dist, "types/esm"), join(dist, "types/cjs"), { recursive: true });
  for (const [folder, type] of [["esm", "module"], ["cjs", "commonjs"]]) {
    writeFileSync(join(dist, "types", folder, "package.json"), `{ "type": "${type}" }\n`);
  }
}

empty(dist);
cpSync(join(target, "wasm/ratelimit.wasm"), join(dist, "ratelimit.wasm"));
types();
await code();
for (const format of ["esm", "cjs"]) await middlewares(format);
await command();
