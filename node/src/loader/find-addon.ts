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
/** The prefixes of the addons' package names, separated by commas. The build fills them in from `platforms.mjs`. */
declare const ADDON_PREFIXES: string;

/** Returns the packages that may contain the addon for this platform. */
export function addonPackages(): string[] {
  const name = `${process.platform}-${process.arch}`;
  const names = process.platform === "linux" ? [`${name}-gnu`, `${name}-musl`] : [name];
  return ADDON_PREFIXES.split(",").flatMap((prefix) => names.map((each) => prefix + each));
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

/**
 * Returns loaders that find the addon from a bundle, as a copy beside it or in the installed package. Bundlers cannot
 * trace them.
 */
export function loadersFromBundle(): (() => unknown)[] {
  const from = (file: string) => process.getBuiltinModule("module").createRequire(file);
  const main = process.argv[1] as string;
  // A bundle that is an ES module has no __filename. After `node build`, `main` is a directory until it is resolved.
  return [() => from(__filename), () => from(main), () => from(from(main).resolve(main))].flatMap((beside) => [
    () => beside()("./ratelimit.node"),
    ...addonPackages().map((name) => () => from(beside().resolve("ratelimit-rs"))(name)),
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
