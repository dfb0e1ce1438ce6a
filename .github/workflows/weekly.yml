# Finds what the pinned versions and seeds hide: breakage by new frameworks and runtimes, and rare cases.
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
        with: { node-version: "26" }
      - uses: mamba-org/setup-micromamba@v3
      - run: make tools FOR=test-latest
      - run: make test-latest
      - if: failure()
        uses: actions/upload-artifact@v7
        with: { name: logs-latest, path: target/logs }

  seeds:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      TESTS: test test-rust test-rust-slow test-postgres
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: "26" }
      - run: make tools FOR="$TESTS"
      - run: |
          export SEEDS=200 RATELIMIT_SEED=$SRANDOM PROPTEST_RNG_SEED=$SRANDOM
          echo "RATELIMIT_SEED=$RATELIMIT_SEED PROPTEST_RNG_SEED=$PROPTEST_RNG_SEED"
          xargs python3 scripts/run.py <<<"$TESTS"
      - if: ${{ !cancelled() }}
        run: |
          first=$SRANDOM
          make --keep-going simulate simulate-overload simulate-cluster test-peers-python test-peers-javascript \
            SEEDS=5000 SIMULATIONS="$first..$((first + 1000))" ARGS="--first $first"
      - if: failure()
        uses: actions/upload-artifact@v7
        with: { name: logs-seeds, path: target/logs }
