#!/usr/bin/env bash
# Packs every crate that can be published, and builds each from its archive. Arguments go to `cargo package`.
set -euo pipefail
packages=()
for manifest in $(git grep -L '^publish = false' -- '*/Cargo.toml'); do
  packages+=(--package "$(sed -n '2s/^name = "\(.*\)"/\1/p' "$manifest")")
done
cargo package --locked --allow-dirty "${packages[@]}" "$@"
