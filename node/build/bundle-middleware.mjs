// Builds the middleware in two layouts. In `dist/web` each module is a file, so that a worker's bundler drops those that it
// does not use. `dist/joined` has the same modules in a few files, because Node.js takes longer to find and link a small
// file than to run it.
import { readdirSync } from "node:fs";
import { basename, join, relative, sep } from "node:path";
import { build } from "esbuild";
import {
  COMMON,
  dist,
  EXTENSIONS,
  FOR_NODE,
  internalByName,
  internalFor,
  removeComments,
  rewrite,
  src,
} from "./esbuild.mjs";

/** @typedef {import("./esbuild.mjs").Format} Format */

const EXTERNAL = ["@nestjs/*", "node:*", "ratelimit-rs"];
const RELATIVE_IMPORT = /^\.\.?\/.*\.js$/;
const ENTRY_POINT = /^web\/(?!exports\.)[\w-]+\.ts$/;

/**
 * The modules that several frameworks use, by their file in `dist/joined`. The first match counts. Each module must be in
 * one file only, because many have state.
 */
const SHARED = {
  common: /^(web\/(base|charges|limit|options|request)\/|response\/runtime\.|internal\.)/,
  node: /^web\/node\//,
  standard: /^(web\/standard|response)\//,
};

/** Makes the result of `require` the default export, with all exports as its properties, as in express-rate-limit. */
const CALLABLE_EXPORTS =
  "module.exports = Object.defineProperties(module.exports.default, Object.getOwnPropertyDescriptors(module.exports));\n";

/** @type {(path: string) => string} */
const inSources = (path) => relative(src, path).replaceAll(sep, "/");

/** @type {(source: string) => string | undefined} */
const sharedFileOf = (source) => Object.keys(SHARED).find((name) => SHARED[name].test(source));

/** @type {() => string[]} Returns the modules of the middleware, as paths in `src`. */
const listSources = () =>
  ["web", "response"]
    .flatMap((folder) =>
      readdirSync(join(src, folder), { recursive: true }).map((name) => inSources(join(src, folder, name))),
    )
    .filter((source) => source.endsWith(".ts"))
    .sort();

/** @type {(sources: string[]) => Promise<void>} */
async function buildSeparate(sources) {
  const siblings = {
    name: "siblings",
    setup(build) {
      build.onResolve({ filter: RELATIVE_IMPORT }, ({ path }) => ({
        path: path.replace(/\.js$/, ".mjs"),
        external: true,
      }));
    },
  };
  await build({
    ...COMMON,
    format: "esm",
    entryPoints: sources.map((source) => join(src, source)),
    outdir: dist,
    outExtension: { ".js": ".mjs" },
    external: EXTERNAL,
    plugins: [internalFor("esm"), siblings],
  });
  for (const source of sources) removeComments(source.replace(/\.ts$/, ".mjs"));
}

/** @type {(own: string, format: Format) => import("esbuild").Plugin} Imports each shared module from its file, unless that is `own`. */
const sharedFiles = (own, format) => ({
  name: "shared files",
  setup(build) {
    build.onResolve({ filter: RELATIVE_IMPORT }, ({ path, resolveDir }) => {
      const file = sharedFileOf(inSources(join(resolveDir, path)));
      return file === undefined || file === own
        ? undefined
        : { path: `./${file}${EXTENSIONS[format]}`, external: true };
    });
    build.onLoad({ filter: /[\\/]src[\\/]internal\.ts$/ }, async () => ({ contents: await internalByName() }));
  },
});

/**
 * An `import` of a module of Node.js runs all its lazy getters, which load further modules. Older versions of Bun lack
 * `getBuiltinModule`, but have `require` in ES modules.
 * @type {(code: string) => string}
 */
const withoutBuiltinImports = (code) =>
  code.replace(
    /^import (\w+|{[^}]*}) from ("node:[\w/]+");$/gm,
    (_, names, module) =>
      `var ${names.replaceAll(" as ", ": ")} = process.getBuiltinModule?.(${module}) ?? require(${module});`,
  );

/** @type {(name: string, format: Format, input: object) => Promise<void>} */
async function writeJoined(name, format, input) {
  const file = `joined/${name}${EXTENSIONS[format]}`;
  await build({
    ...COMMON,
    ...input,
    ...FOR_NODE,
    format,
    outfile: join(dist, file),
    external: EXTERNAL,
    plugins: [sharedFiles(name, format)],
  });
  removeComments(file);
  if (format === "esm") rewrite(file, withoutBuiltinImports);
}

/** @type {(sources: string[], format: Format) => Promise<void>} */
async function buildJoined(sources, format) {
  for (const name of Object.keys(SHARED)) {
    const members = ["internal.ts", ...sources].filter((source) => sharedFileOf(source) === name);
    const contents = members.map((source) => `export * from "./${source}";`).join("\n");
    await writeJoined(name, format, { stdin: { contents, resolveDir: src } });
  }
  for (const source of sources.filter((each) => ENTRY_POINT.test(each))) {
    await writeJoined(basename(source, ".ts"), format, { entryPoints: [join(src, source)] });
  }
}

/** `export *` silently omits a name that two modules of a shared file export. This fails if another file imports that name. */
function checkLinks() {
  const files = readdirSync(join(dist, "joined")).filter((file) => file.endsWith(".mjs"));
  const entryPoints = files.map((file) => join(dist, "joined", file));
  return build({ ...COMMON, format: "esm", entryPoints, outdir: "unused", write: false, external: EXTERNAL });
}

export async function bundleMiddleware() {
  const sources = listSources();
  await Promise.all([buildSeparate(sources), buildJoined(sources, "esm"), buildJoined(sources, "cjs")]);
  rewrite("joined/express.cjs", (code) => code + CALLABLE_EXPORTS);
  await checkLinks();
}
