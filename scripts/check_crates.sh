#!/usr/bin/env bash
# Packs every crate that can be published, and builds each from its archive. Arguments go to `cargo package`.
set -euo pipefail
packages=()
for manifest in $(git grep -L '^publish = false' -- '*/Cargo.toml'); do
  packages+=(--package "$(sed -n '2s/^name = "\(.*\)"/\1/p' "$manifest")")
done
# Cargo takes a packed crate of the same version for unchanged, and would build an earlier run's code again.
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
CARGO_PROFILE_DEV_DEBUG=false cargo package --locked --allow-dirty --target-dir "$folder" "${packages[@]}" "$@"
