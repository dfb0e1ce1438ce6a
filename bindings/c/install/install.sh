#!/bin/sh
# Installs the C library: headers, libraries, licenses, and what pkg-config and CMake read.
#
#     DESTDIR=... install.sh BUILT VERSION PREFIX
#
# BUILT is the directory with cargo's libraries. Files are installed under DESTDIR/PREFIX, but refer only to PREFIX.
set -eu
built=$1 version=$2 prefix=$3
here=$(cd "$(dirname "$0")" && pwd)
checkout=$here/../../..
include=$checkout/include
abi=$(sed -n 's/^#define RATELIMIT_ABI_VERSION //p' "$include/ratelimit.h")

case $prefix in
/*) ;;
*) echo "PREFIX is \"$prefix\", must be an absolute path" >&2 && exit 2 ;;
esac
# The shared library has three names: for the linker, for the loader (see build.rs), and that of the file.
if [ -e "$built/libratelimit.so" ]; then
  link=libratelimit.so soname=libratelimit.so.$abi file=libratelimit.so.$version
  loader=$soname rpath='' system='-lpthread -ldl -lm'
elif [ -e "$built/libratelimit.dylib" ]; then
  link=libratelimit.dylib soname=libratelimit.$abi.dylib file=libratelimit.$version.dylib
  # macOS finds a library with such an install name only through the program's run path.
  loader=@rpath/$soname rpath=' -Wl,-rpath,${libdir}'
  system='-liconv -framework Security -framework CoreFoundation -framework SystemConfiguration'
else
  echo "$built has no libratelimit.so or libratelimit.dylib: run \"make library\" first" >&2
  exit 1
fi
root=${DESTDIR:-}$prefix

fill() {
  sed -e "s|@PREFIX@|$prefix|" -e "s|@VERSION@|$version|" -e "s|@FILE@|$file|" -e "s|@SONAME@|$loader|" \
    -e "s|@RPATH@|$rpath|" -e "s|@SYSTEM@|$system|" "$here/$1.in" >"$2/$1"
  chmod 644 "$2/$1"
}

install -d "$root/include" "$root/lib/pkgconfig" "$root/lib/cmake/ratelimit" "$root/share/doc/ratelimit"
install -m 644 "$checkout"/LICENSE-* "$root/share/doc/ratelimit"
install -m 644 "$include/ratelimit.h" "$include/ratelimit.ffi.h" "$root/include"
install -m 755 "$built/$link" "$root/lib/$file"
ln -sf "$file" "$root/lib/$soname"
ln -sf "$soname" "$root/lib/$link"
install -m 644 "$built/libratelimit.a" "$root/lib"
fill ratelimit.pc "$root/lib/pkgconfig"
fill ratelimit-config.cmake "$root/lib/cmake/ratelimit"
fill ratelimit-config-version.cmake "$root/lib/cmake/ratelimit"
