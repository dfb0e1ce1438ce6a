#!/usr/bin/env bash
# Packs the Python source package, builds it in an empty environment, and runs it. A step of steps.py.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd python
"$BIN/maturin" sdist --out "$folder"
tar -tzf "$folder"/*.tar.gz | cut -d/ -f2- >"$folder/names"
for name in Cargo.lock LICENSE-{APACHE,MIT,THIRD-PARTY} README.md ratelimit/py.typed ratelimit/usage-rules.md; do
  grep -qxF $name "$folder/names" || { echo "the source package has no $name" >&2; exit 1; }
done
"$PYTHON" -m venv "$folder/venv"
# The archive's files have a fixed date, so cargo would take an earlier run's build for current.
MATURIN_PEP517_ARGS="--profile dev" CARGO_TARGET_DIR=$folder/target \
  "$folder/venv/bin/pip" install --quiet --no-cache-dir "$folder"/*.tar.gz
cd tests
"$folder/venv/bin/python" smoke.py "$folder"
