// Builds the WebAssembly into `target/wasm`.
import { copyFileSync, existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { addTarget, hasTarget, missingTarget } from "./rust.mjs";
import { output, root, run, target } from "./system.mjs";

export const MODULE_TARGET = "wasm32-unknown-unknown";
export const CLI_TARGET = "wasm32-wasip1";

const out = join(target, "wasm");

/** @typedef {{ cargo: string[], directory: string, env: Record<string, string>, flags: string[] }} Toolchain */

/** @type {Toolchain} Each compiler needs its own target directory. */
const RUSTUP = { cargo: ["cargo"], directory: "wasm-rustup", env: {}, flags: [] };

/** @type {Toolchain} Debian's rustc-web builds the standard library from source. Then a panic can be a trap: 0.5 kB less. */
const DEBIAN = {
  cargo: ["/usr/bin/cargo", "-Z", "build-std=core,alloc"],
  directory: "wasm-debian",
  env: { RUSTC: "/usr/bin/rustc", RUSTC_BOOTSTRAP: "1" },
  flags: ["-Z unstable-options", "-C panic=immediate-abort", "-C linker=/usr/bin/wasm-ld-19"],
};
const DEBIAN_FILES = ["/usr/bin/cargo", "/usr/bin/rustc", "/usr/bin/wasm-ld-19", "/usr/lib/rustlib/src/rust/library/Cargo.toml"];

/** @type {() => Toolchain | undefined} Returns an installed compiler for the module. WASM_TOOLCHAIN=debian forces Debian's. */
export function moduleToolchain() {
  if (process.env.WASM_TOOLCHAIN !== "debian" && hasTarget(MODULE_TARGET)) return RUSTUP;
  return DEBIAN_FILES.every((file) => existsSync(file)) ? DEBIAN : undefined;
}

/**
 * Runs `cargo rustc`, and returns the directory of its output.
 * @type {(toolchain: Toolchain, triple: string, profile: string, args: string[], flags: string[]) => string}
 */
function compile(toolchain, triple, profile, args, flags) {
  const [cargo, ...first] = toolchain.cargo;
  const directory = join(target, toolchain.directory);
  const env = { ...toolchain.env, RUSTFLAGS: [...flags, ...toolchain.flags].join(" ") };
  run(cargo, [...first, "rustc", "--locked", "--profile", profile, "--target", triple, "--target-dir", directory, ...args], { env });
  mkdirSync(out, { recursive: true });
  return join(directory, triple, profile === "dev" ? "debug" : profile);
}

/** @type {(from: string, to: string, passes: string[]) => void} Shrinks a module with wasm-opt if that is installed, else copies it. */
function optimize(from, to, passes) {
  if (output("wasm-opt", "--version") === undefined) return copyFileSync(from, to);
  const features = ["bulk-memory", "nontrapping-float-to-int", "sign-ext", "mutable-globals", "reference-types", "multivalue"];
  // Without hints about alignment it compresses better. --low-memory-unused is right, because the stack is at the start of
  // the memory.
  run("wasm-opt", [
    ...features.map((feature) => `--enable-${feature}`), "--low-memory-unused", ...passes, "--dealign",
    "--strip-debug", "--strip-producers", "--strip-target-features", from, "--output", to,
  ]);
}

/** Writes ratelimit.wasm, its other parts, and the JavaScript and types of wasm-bindgen. */
export function buildModule() {
  const toolchain = moduleToolchain() ?? (addTarget(MODULE_TARGET) ? moduleToolchain() : undefined);
  if (toolchain === undefined) throw missingTarget(MODULE_TARGET);
  // A check in the module is as fast at "z" as at "s". The CLI keeps "s".
  const small = 'profile.wasm.package.ratelimit-core.opt-level="z"';
  const args = ["--package", "ratelimit-wasm", "--config", small, "--", "-C", "link-arg=--emit-relocs"];
  // These flags make the module smaller. SHA-256, which only long keys need, is a loop: 3 kB less. Loops have no extra
  // pointers. The glue needs a module with one table, and its relocations.
  const flags = ['--cfg sha2_backend_soft="compact"', "-C llvm-args=-disable-lsr", "-C target-feature=-reference-types"];
  // A copy of more than 16 bytes is one instruction: 2 kB less. A lower bound would slow down sliding windows.
  args.push(...["memcpy", "memmove", "memset"].map((kind) => `-Cllvm-args=-max-store-${kind}=2`));
  // Nothing recurses. Constants follow the stack, so a small one shortens their addresses.
  args.push("-Clink-arg=-zstack-size=131072");
  const built = join(compile(toolchain, MODULE_TARGET, "wasm", args, flags), "ratelimit_wasm.wasm");
  const glue = ["--manifest-path", join(root, "bindings/wasm/glue/Cargo.toml"), "--target-dir", join(target, "wasm-glue")];
  /** @type {(...args: string[]) => void} */
  const runGlue = (...args) => run("cargo", ["run", "--quiet", "--locked", ...glue, "--", ...args], { env: { RUSTFLAGS: "" } });
  runGlue("split", built, out);
  const parts = readdirSync(join(out, "parts"));
  for (const part of parts) optimize(join(out, "parts", part), join(out, part), ["--always-inline-max-function-size", "6", "--flatten", "--rereloop", "-Oz", "-Oz"]);
  runGlue("align", ...parts.map((part) => join(out, part)));
}

/** @type {(profile: "dev" | "wasm") => void} Writes command.wasm, the CLI for WASI. */
export function buildCli(profile) {
  if (!addTarget(CLI_TARGET)) throw missingTarget(CLI_TARGET);
  const built = join(compile(RUSTUP, CLI_TARGET, profile, ["--package", "ratelimit-cli", "--bin", "ratelimit"], []), "ratelimit.wasm");
  if (profile === "dev") copyFileSync(built, join(out, "command.wasm"));
  else optimize(built, join(out, "command.wasm"), ["-Oz"]);
}
