#!/usr/bin/env bash
# Creates the system and runs follow-readme.sh in it. run.sh calls this in new mount and PID namespaces.
#
#     create.sh DIRECTORY user|root RUSTUP TOOLCHAIN NODE NPM
set -euo pipefail
system=$1 account=$2 rustup=$3 toolchain=$4 node=$5 npm=$6
home=/home/$account
umask 022

inside() {
  chroot "$system" env --ignore-environment PATH=/usr/sbin:/usr/bin LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive "$@"
}

copy_rust() {
  echo "== Copying Rust"
  local name copy program
  name=$(basename "$toolchain")
  copy=$home/.rustup/toolchains/$name
  mkdir --parents "$system$copy" "$system$home/.cargo/bin"
  tar --create --directory "$toolchain" --exclude ./share/doc . | tar --extract --directory "$system$copy"
  cp --dereference "$rustup" "$system$home/.cargo/bin/rustup"
  for program in cargo cargo-clippy cargo-fmt clippy-driver rustc rustdoc rustfmt; do
    ln --symbolic rustup "$system$home/.cargo/bin/$program"
  done
  inside HOME="$home" "$home/.cargo/bin/rustup" default "$name"
}

# Debian's Node.js is too old. This copy is laid out like the archive from nodejs.org.
copy_node() {
  echo "== Copying Node.js"
  local prefix=$system$home/.node
  mkdir --parents "$prefix/bin" "$prefix/lib/node_modules"
  cp --dereference "$node" "$prefix/bin/node"
  cp --recursive "$(dirname "$(realpath "$npm")")/.." "$prefix/lib/node_modules/npm"
  ln --symbolic ../lib/node_modules/npm/bin/npm-cli.js "$prefix/bin/npm"
  ln --symbolic ../lib/node_modules/npm/bin/npx-cli.js "$prefix/bin/npx"
}

echo "== Creating a minimal Debian stable"
debootstrap --variant=minbase --include=ca-certificates stable "$system"

# No directory of the host is mounted. debootstrap has created the device files.
mount --bind "$system" "$system"
mount --types proc proc "$system/proc"
mount --bind --read-only "$system/proc/sys" "$system/proc/sys"
mount --types sysfs --read-only sysfs "$system/sys"
mount --types devpts --options newinstance,ptmxmode=0666 devpts "$system/dev/pts"
mount --types tmpfs tmpfs "$system/dev/shm"

# The system shares the host's network, so its packages must not start their services.
printf '#!/bin/sh\nexit 101\n' >"$system/usr/sbin/policy-rc.d"
chmod +x "$system/usr/sbin/policy-rc.d"
printf '127.0.0.1 localhost %s\n' "$(uname -n)" >"$system/etc/hosts"
if [ -d /usr/local/share/ca-certificates ]; then
  cp --recursive --dereference /usr/local/share/ca-certificates "$system/usr/local/share"
  inside update-ca-certificates
fi

if [ "$account" = root ]; then
  mkdir "$system$home"
else
  inside apt-get install --quiet=2 --yes --no-install-recommends sudo >/dev/null
  inside useradd --create-home "$account"
  echo "$account ALL=(ALL) NOPASSWD: ALL" >"$system/etc/sudoers.d/$account"
fi

copy_rust
copy_node

echo "== Copying the last commit"
git bundle create --quiet "$system$home/ratelimit.bundle" HEAD
cp follow-readme.sh "$system$home"
inside chown --recursive "$account:" "$home"

# Linux denies user namespaces inside a chroot, and the tests of a suspend need one. So the system becomes the root of
# this mount namespace.
cd "$system"
mount --move . /
system=.

# bash starts a background job with SIGINT ignored, which a newcomer's terminal does not.
inside setpriv --reuid "$account" --regid "$account" --init-groups \
  env --default-signal --chdir="$home" HOME="$home" USER="$account" PATH="$home/.cargo/bin:/usr/bin" \
  NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt \
  bash follow-readme.sh
