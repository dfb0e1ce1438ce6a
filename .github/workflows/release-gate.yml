# What must pass before npm.yml or python.yml publishes anything.
name: release-gate

on:
  workflow_call:

permissions:
  contents: read

jobs:
  tag:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      # `make check`, in the tests, compares the other manifests with this one.
      - name: Compare the tag with the version
        run: |
          version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)
          if [ "$GITHUB_REF" != "refs/tags/v$version" ]; then
            echo "::error::the tag is $GITHUB_REF_NAME, must be v$version as in Cargo.toml"
            exit 1
          fi

  tests:
    needs: tag
    uses: ./.github/workflows/test.yml
    with: { for-release: true }

  packages:
    needs: tag
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/pin-rust
      - run: make --keep-going check-licenses check-crates check-sdist
