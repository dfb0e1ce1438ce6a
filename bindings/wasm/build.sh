#!/usr/bin/env bash
# Builds for WebAssembly.
#
#     build.sh module FOLDER     writes ratelimit.wasm, its other parts, and the JavaScript and types of wasm-bindgen
#     build.sh command FOLDER    writes command.wasm, the CLI for WASI
#
# Without FOLDER it only finds out whether there is a compiler: rustc with the target, or for the module Debian's
# rustc-web. WASM_TOOLCHAIN=debian chooses that one.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
target=${CARGO_TARGET_DIR:-$root/target}
glue=(cargo run --quiet --locked --manifest-path "$root/bindings/wasm/glue/Cargo.toml" --target-dir "$target/wasm-glue")

case ${1:-} in
  module)
    triple=wasm32-unknown-unknown built=ratelimit_wasm.wasm profile=wasm
    # A check in the module is as fast at "z" as at "s". The CLI keeps "s".
    what=(--package ratelimit-wasm --config 'profile.wasm.package.ratelimit-core.opt-level="z"' -- -C link-arg=--emit-relocs)
    # These flags make the module smaller. SHA-256, which only long keys need, is a loop: 3 kB less. Loops have no extra
    # pointers. The glue needs a module with one table, and its relocations.
    flags='--cfg sha2_backend_soft="compact" -C llvm-args=-disable-lsr'
    flags="$flags -C target-feature=-reference-types"
    passes=(--flatten --rereloop -Oz -Oz)
    ;;
  command)
    triple=wasm32-wasip1 built=ratelimit.wasm profile=dev flags=''
    [ "${RELEASE:-}" != yes ] || profile=wasm
    what=(--package ratelimit-cli --bin ratelimit)
    passes=(-Oz)
    WASM_TOOLCHAIN=
    ;;
  *) echo "usage: build.sh module|command [FOLDER]" >&2; exit 2 ;;
esac

# Each compiler needs its own target directory.
if [ "${WASM_TOOLCHAIN:-}" != debian ] && [ -d "$(rustc --print target-libdir --target $triple)" ]; then
  target=$target/wasm-rustup cargo=(cargo)
elif [ "$1" = module ] && ls /usr/bin/{cargo,rustc,wasm-ld-19} /usr/lib/rustlib/src/rust/library/Cargo.toml >/dev/null 2>&1; then
  # It builds the standard library from source. Then a panic can be a trap: 0.5 kB less.
  target=$target/wasm-debian cargo=(env RUSTC=/usr/bin/rustc RUSTC_BOOTSTRAP=1 /usr/bin/cargo -Z "build-std=core,alloc")
  flags="$flags -Z unstable-options -C panic=immediate-abort -C linker=/usr/bin/wasm-ld-19"
else
  echo "needs a compiler for wasm: rustup target add $triple" >&2
  exit 1
fi
[ $# = 2 ] || exit 0

RUSTFLAGS=$flags "${cargo[@]}" rustc --locked --manifest-path "$root/Cargo.toml" --profile $profile --target $triple \
  --target-dir "$target" "${what[@]}"
built=$target/$triple/${profile/dev/debug}/$built
mkdir -p "$2"

optimize() {
  if [ $profile = wasm ] && command -v wasm-opt >/dev/null; then
    # Without hints about alignment it compresses better. --low-memory-unused is right, because the stack is at the start of
    # the memory.
    wasm-opt --enable-bulk-memory --enable-nontrapping-float-to-int --enable-sign-ext --enable-mutable-globals \
      --enable-reference-types --enable-multivalue --low-memory-unused "${passes[@]}" --dealign \
      --strip-debug --strip-producers --strip-target-features "$1" --output "$2"
  else
    cp "$1" "$2"
  fi
}

if [ "$1" = module ]; then
  RUSTFLAGS='' "${glue[@]}" -- "$built" "$2"
  for part in "$2"/parts/*.wasm; do optimize "$part" "$2/${part##*/}"; done
else
  optimize "$built" "$2/command.wasm"
fi
