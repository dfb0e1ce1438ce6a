# Finds what the pinned versions hide: breakage by new frameworks and runtimes, and code that needs a newer Rust.
name: weekly

on:
  schedule:
    - cron: "23 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  latest:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      # This one builds the package. The tests get their runtimes from micromamba.
      - uses: actions/setup-node@v7
        with: { node-version: "20" }
      - uses: mamba-org/setup-micromamba@v3
      - run: make tools FOR=test-latest
      - run: make test-latest
      - if: failure()
        uses: actions/upload-artifact@v7
        with: { name: logs-latest, path: target/logs }

  msrv:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - run: make msrv
