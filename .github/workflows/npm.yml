# Builds and tests the npm package and one addon package for each platform. Publishes them for a tag.
#
# The platforms are those of `node/build/platforms.mjs`. CONTRIBUTING.md describes the first publication.
name: npm

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  addon:
    runs-on: ${{ matrix.runner }}
    env:
      # Runs a command in an image. Jobs cannot run in an Alpine container on arm64: checkout finds no Node.js there.
      IN: docker run --rm --volume ${{ github.workspace }}:/src --workdir /src
    strategy:
      matrix:
        include:
          # An old Debian, so that the addon loads where glibc is old.
          - { os: linux, cpu: x64, libc: glibc, runner: ubuntu-24.04, image: "rust:1.88-bullseye", file: libratelimit_node.so }
          - { os: linux, cpu: arm64, libc: glibc, runner: ubuntu-24.04-arm, image: "rust:1.88-bullseye", file: libratelimit_node.so }
          - { os: linux, cpu: x64, libc: musl, runner: ubuntu-24.04, image: "rust:1.88-alpine", file: libratelimit_node.so }
          - { os: linux, cpu: arm64, libc: musl, runner: ubuntu-24.04-arm, image: "rust:1.88-alpine", file: libratelimit_node.so }
          - { os: darwin, cpu: x64, libc: "-", runner: macos-15-intel, file: libratelimit_node.dylib }
          - { os: darwin, cpu: arm64, libc: "-", runner: macos-15, file: libratelimit_node.dylib }
          - { os: win32, cpu: x64, libc: "-", runner: windows-2025, file: ratelimit_node.dll }
          - { os: win32, cpu: arm64, libc: "-", runner: windows-11-arm, file: ratelimit_node.dll }
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: "20" }
      - if: matrix.libc == '-'
        run: cargo build --locked --release --package ratelimit-node
      - if: matrix.libc == 'glibc'
        run: $IN ${{ matrix.image }} cargo build --locked --release --package ratelimit-node
      - if: matrix.libc == 'musl'
        run: |
          $IN --env RUSTFLAGS="-C target-feature=-crt-static" ${{ matrix.image }} sh -c \
            "apk add --no-cache musl-dev && cargo build --locked --release --package ratelimit-node"
      - run: node node/build/main.mjs addon addon --addon target/release/${{ matrix.file }}
      - name: Load what was built
        shell: bash
        run: |
          ${{ matrix.libc == 'musl' && '$IN node:20-alpine' || '' }} node --eval \
            "new (require('./addon/ratelimit.node').Engine)().parse('1/s')"
      - uses: actions/upload-artifact@v7
        with: { name: "addon-${{ matrix.os }}-${{ matrix.cpu }}-${{ matrix.libc }}", path: addon }

  package:
    runs-on: ubuntu-24.04
    env:
      RELEASE: "yes"
      TESTS: test-javascript test-javascript-stores test-javascript-folder test-javascript-pages test-runtimes test-wasi
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: "20" }
      - run: make tools FOR="$TESTS"
      - run: xargs python3 scripts/run.py <<<"$TESTS"
      - run: node node/build/main.mjs package package && cp target/wasm/command.wasm package/dist
      - uses: actions/upload-artifact@v7
        with: { name: package, path: package }

  publish:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: [addon, package]
    runs-on: ubuntu-24.04
    environment: npm
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: "24" }
      - uses: actions/download-artifact@v8
        with: { path: packages }
      - run: .github/publish-npm.sh packages
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
          NPM_CONFIG_PROVENANCE: "true"
