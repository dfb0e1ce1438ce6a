#!/bin/sh
# Compiles the programs of compare.py into $BENCH, with the library in $RATELIMIT_PREFIX.
set -eu
cd "$(dirname "$0")"
cc -O2 check.c -o "$BENCH/check-c" -I"$RATELIMIT_PREFIX/include" -L"$RATELIMIT_PREFIX/lib" -lratelimit
cp "${JNA_JAR:-/usr/share/java/jna.jar}" "$BENCH/jna.jar"
javac -encoding UTF-8 -cp "$BENCH/jna.jar" -sourcepath ../../bindings/java/src/main/java -d "$BENCH/java" Check.java
cd go
# Go's cache does not notice another answer of pkg-config, but it notices these flags.
CGO_CFLAGS="-O2 -I$RATELIMIT_PREFIX/include" PKG_CONFIG_PATH="$RATELIMIT_PREFIX/lib/pkgconfig" \
  go build -buildvcs=false -o "$BENCH/check-go"
