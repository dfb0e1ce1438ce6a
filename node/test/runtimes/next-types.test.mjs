// The type checks that need Next, which only this directory installs.
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { node, root } from "../../build/system.mjs";

const modules = join(import.meta.dirname, "node_modules");
const directory = mkdtempSync(join(modules, ".next-types-"));
after(() => rmSync(directory, { recursive: true }));

function checkTypes(config) {
  const paths = { "next/server.js": [join(modules, "next/server.d.ts")] };
  const compilerOptions = { ...config.compilerOptions, noEmit: true, paths };
  writeFileSync(join(directory, "tsconfig.json"), JSON.stringify({ ...config, compilerOptions }));
  const tsc = join(node, "test/node_modules/typescript/bin/tsc");
  execFileSync(process.execPath, [tsc, "--project", directory], { stdio: ["ignore", 2, 2] });
}

test("the source of the middleware compiles with Next's types", () => {
  const include = ["src/web/next.ts", "src/wasm-file.d.ts"].map((file) => join(node, file));
  checkTypes({ extends: join(node, "src/web/tsconfig.json"), include });
});

const TYPED = `
  import { rateLimit } from "ratelimit-rs/next";
  export const middleware = rateLimit("1/s", { key: (request) => request.nextUrl.host })();
  // @ts-expect-error a NextRequest has no such property
  rateLimit("1/s", { key: (request) => request.previousUrl });
`;

test("a key function gets a NextRequest, and the released programs compile with it", () => {
  cpSync(join(root, "tests/released/javascript"), directory, { recursive: true });
  writeFileSync(join(directory, "typed.mts"), TYPED);
  checkTypes({
    include: ["typed.mts", "web*.mts"],
    compilerOptions: {
      strict: true,
      exactOptionalPropertyTypes: true,
      skipLibCheck: true,
      module: "nodenext",
      target: "es2022",
      lib: ["es2022", "esnext.disposable", "dom"],
      types: ["node"],
    },
  });
});
