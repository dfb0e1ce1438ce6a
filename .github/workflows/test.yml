# Runs the tests for every push and pull request, and before a release.
# It leaves out the steps that need an idle machine, which a shared runner is not, and the one on the newest Python.
name: test

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:
    inputs:
      for-release:
        description: Pins the version of Rust. Otherwise the jobs `test` and `windows` follow stable.
        type: boolean
        required: true

permissions:
  contents: read

concurrency:
  # With the name of the calling workflow, so that the two that publish do not cancel each other's tests.
  group: test-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, macos-15]
    steps:
      - uses: actions/checkout@v7
      - if: inputs.for-release
        uses: ./.github/actions/pin-rust
      - uses: actions/setup-node@v7
        with: { node-version: "26" }
      - uses: actions/setup-python@v7
        with: { python-version: "3.13" }
      - uses: Swatinem/rust-cache@v2
      - run: make tools
      - run: make test
      # These differ by system, and the job `rest` covers only Linux.
      - if: runner.os == 'macOS'
        env:
          TESTS: >-
            test-rust test-rust-slow test-redis-others test-postgres test-c-static test-c-header test-c-install test-command
            test-python-web test-python-slow test-python-types test-javascript-slow test-javascript-stores
            test-javascript-package test-web test-scripts
        run: |
          make tools FOR="$TESTS"
          xargs python3 scripts/run.py <<<"$TESTS"
      - if: failure()
        uses: actions/upload-artifact@v7
        with: { name: "logs-${{ matrix.runner }}", path: target/logs }

  # The steps of `make test` need Unix. This builds the packages from source as users do, and runs the portable tests.
  windows:
    runs-on: windows-2025
    timeout-minutes: 120
    defaults:
      run: { shell: bash }
    steps:
      - uses: actions/checkout@v7
      - if: inputs.for-release
        uses: ./.github/actions/pin-rust
      - uses: actions/setup-node@v7
        with: { node-version: "26" }
      - uses: actions/setup-python@v7
        with: { python-version: "3.13" }
      - uses: Swatinem/rust-cache@v2
      - run: RATELIMIT_ALL_SEEDS=yes cargo test --locked --package ratelimit-core
      - name: Python
        run: |
          python -m pip wheel --no-deps --wheel-dir target/wheel ./python
          python tests/platforms/try_package.py target/wheel
      - name: Node.js
        run: |
          node node/build/main.mjs archive target/npm
          cd target/npm
          echo '{}' >package.json
          npm install ./*.tgz
          node ../../tests/platforms/smoke.mjs .

  # The tests of other languages use Debian's packages. The version of Rust is fixed, because each one adds lints.
  rest:
    runs-on: ubuntu-24.04
    container: { image: "rust:1.100-bookworm", options: --init --shm-size 1g }
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: "26" }
      # It installs actionlint, which Debian lacks.
      - uses: mamba-org/setup-micromamba@v3
      - run: git config --global --add safe.directory "$PWD"
      - uses: Swatinem/rust-cache@v2
      - run: python3 scripts/run.py check test-rest
      - if: failure()
        uses: actions/upload-artifact@v7
        with: { name: logs-rest, path: target/logs }
