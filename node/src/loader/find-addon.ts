import type { Addon } from "./native.js";

type Require = ((name: string) => unknown) & { resolve(name: string): string };

declare const process: {
  readonly platform: string;
  readonly arch: string;
  readonly argv: string[];
  getBuiltinModule(name: "module"): { createRequire(from: string): Require };
};
declare const __filename: string;
/** The version of the package, which the build fills in. */
declare const VERSION: string;
/** The npm scope of the addons' packages, which the build fills in from `platforms.mjs`. */
declare const ADDON_SCOPE: string;

/** Returns the packages that may contain the addon for this platform. */
export function addonPackages(): string[] {
  const name = `${ADDON_SCOPE}/${process.platform}-${process.arch}`;
  return process.platform === "linux" ? [`${name}-gnu`, `${name}-musl`] : [name];
}

/** Returns how to get the addon. Only the published package has it as an optional dependency: one from source contains it. */
export function installAdvice(load: (name: string) => unknown): string {
  try {
    const { optionalDependencies } = load("ratelimit-rs/package.json") as { optionalDependencies?: object };
    if (optionalDependencies !== undefined) return "Install ratelimit-rs with its optional dependencies";
  } catch {
    // A bundle has no package.json.
  }
  return `Build or install ratelimit-rs on this platform (${process.platform} ${process.arch})`;
}

/** The part of V8's stack trace API that `ownFile` uses. Bun has it too. */
interface StackTraces {
  stackTraceLimit: number;
  prepareStackTrace: ((error: Error, sites: { getFileName(): string }[]) => unknown) | undefined;
}

/**
 * Returns the path or URL of the file that contains this code. In a bundle that is an ES module, CommonJS code has
 * neither `__filename` nor `import.meta`. Unlike the text of a stack trace, its call sites ignore source maps.
 */
function ownFile(): string {
  const traces = Error as unknown as StackTraces;
  const { stackTraceLimit, prepareStackTrace } = traces;
  try {
    traces.stackTraceLimit = 1;
    traces.prepareStackTrace = (_, [site]) => site?.getFileName();
    return new Error().stack as string;
  } finally {
    Object.assign(traces, { stackTraceLimit, prepareStackTrace });
  }
}

function requireFrom(file: string): Require {
  return process.getBuiltinModule("module").createRequire(file);
}

/**
 * Returns the addon that esbuild has copied for an ES module. Its `require` cannot load the copy, and only the error
 * tells the path.
 */
export function copiedByEsbuild(errors: readonly unknown[]): unknown {
  const path = /Dynamic require of "(.+\.node)"/.exec(errors.join("\n"))?.[1];
  return path === undefined ? undefined : requireFrom(ownFile())(path);
}

/**
 * Returns loaders that find the addon from a bundle, as a copy beside it or in the installed package. Bundlers cannot
 * trace them.
 */
export function loadersFromBundle(): (() => unknown)[] {
  const main = process.argv[1] as string;
  // A bundle may have this code in a chunk in another directory. After `node build`, `main` is a directory until it is
  // resolved.
  const files = [ownFile, () => __filename, () => main, () => requireFrom(main).resolve(main)];
  return files.flatMap((file) => [
    () => requireFrom(file())("./ratelimit.node"),
    ...addonPackages().map((name) => () => requireFrom(requireFrom(file()).resolve("ratelimit-rs"))(name)),
  ]);
}

/** Returns the addon from the first loader that succeeds. Otherwise it throws a version mismatch, or the first error. */
export function findAddon(loaders: readonly (() => unknown)[]): Addon {
  const errors: unknown[] = [];
  for (const load of loaders) {
    try {
      const addon = load() as Addon | undefined;
      if (addon?.VERSION === VERSION) return addon;
      if (addon?.VERSION !== undefined) errors.unshift(new Error(`the addon has version ${addon.VERSION}, not ${VERSION}`));
    } catch (error) {
      errors.push(error);
    }
  }
  throw errors[0];
}
