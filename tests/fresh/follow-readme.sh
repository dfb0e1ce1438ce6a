#!/usr/bin/env bash
# What a newcomer does after reading the README. Install nothing here that the README does not name.
set -euo pipefail

install_packages() {
  echo "== Installing $*"
  local command=(env DEBIAN_FRONTEND=noninteractive apt-get install --quiet=2 --yes --no-install-recommends "$@")
  if [ "$(id -u)" = 0 ]; then "${command[@]}"; else sudo "${command[@]}"; fi >/dev/null
}

rustc --version
install_packages git make gcc libc6-dev python3
git -c advice.detachedHead=false clone --quiet ratelimit.bundle ratelimit
cd ratelimit

echo "== make demo"
make demo

# `make demo` had no Node.js.
PATH=$HOME/.node/bin:$PATH
node --version
# For root, `make test` installs its tools itself.
if [ "$(id -u)" != 0 ]; then
  echo "== make tools"
  make tools
fi

echo "== make test"
make test | tee ../test.log
if grep 'not run' ../test.log; then
  echo "make test has left out the tests above" >&2
  exit 1
fi
