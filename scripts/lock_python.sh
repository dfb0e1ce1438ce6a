#!/usr/bin/env bash
# Writes each requirements*.txt from its .in file, with all transitive dependencies, for every Python and platform.
# Needs uv, which gets the arguments: with --upgrade it replaces the locked versions by the newest.
set -euo pipefail

lock() {
  uv pip compile --quiet --universal --no-annotate "$1.in" --output-file "$1.txt" "${@:2}"
}

cd "$(dirname "$0")/../python"
# These three are installed into one environment, so they must agree.
lock requirements-all --python-version 3.10 "$@"
lock requirements --python-version 3.10 --constraint requirements-all.txt "$@"
lock requirements-lint --python-version 3.10 --constraint requirements-all.txt "$@"
lock requirements-oldest --python-version 3.10 "$@"
