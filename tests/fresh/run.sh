#!/usr/bin/env bash
# `make test-fresh`: creates a minimal Debian stable, and follows the README there with the last commit.
#
#     run.sh user|root
set -euo pipefail
cd "$(dirname "$0")"

fail() {
  echo "test-fresh: $1" >&2
  exit 1
}

account=${1:-}
[ "$account" = user ] || [ "$account" = root ] || fail "AS is \"$account\", must be user or root"
[ "$(id -u)" = 0 ] || fail "needs root: run it with sudo"
command -v debootstrap >/dev/null || fail "needs debootstrap: run apt-get install debootstrap"

# Under sudo, they are on the PATH of the user who called it.
find_tools='command -v rustup && rustc --print sysroot && node --print process.execPath && command -v npm'
needs='needs Rust from https://rustup.rs and Node.js from https://nodejs.org'
if [ -n "${SUDO_USER:-}" ]; then
  paths=$(su --login "$SUDO_USER" --command "$find_tools") || fail "$needs, for $SUDO_USER"
else
  paths=$(sh -c "$find_tools") || fail "$needs"
fi
mapfile -t tools < <(tail -n 4 <<<"$paths")

# Only root can enter this directory. The system inside has a sudo that asks for no password.
work=$(mktemp --directory --tmpdir="${TMPDIR:-/var/tmp}" ratelimit-fresh.XXXXXX)
system=$work/system

# The system's mounts exist only in its own namespace, so none of them is visible here.
clean_up() {
  local status=$? logs=$system/home/$account/ratelimit/target/logs
  # After a signal, the system may still be running. unshare ignores SIGTERM while it waits.
  if [ -n "$(jobs -pr)" ]; then
    kill -KILL %1
    wait || true
  fi
  if [ "$status" != 0 ] && [ -d "$logs" ]; then
    mv "$logs" "$work/logs"
    echo "test-fresh: the logs are in $work/logs" >&2
  fi
  rm -rf --one-file-system "$system"
  rmdir --ignore-fail-on-non-empty "$work"
}
trap clean_up EXIT

# All processes of the PID namespace end with its first one, so no server outlives the run.
unshare --mount --pid --fork --kill-child --mount-proc \
  ./create.sh "$system" "$account" "${tools[@]}" </dev/null &
wait $!
echo "test-fresh: passed as $account"
