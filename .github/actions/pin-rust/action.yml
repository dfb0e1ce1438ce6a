name: pin-rust
description: >-
  Selects the Rust version of releases for the rest of the job. Runners follow stable, whose next version could add a
  warning or exceed a size bound.

runs:
  using: composite
  steps:
    - shell: bash
      run: |
        rustup toolchain install 1.95 --profile minimal --no-self-update
        rustup default 1.95
    # Before 1.98, Rust strips libraries in a way that macOS 27 cannot load: rust-lang/rust#157750.
    - if: runner.os == 'macOS'
      shell: bash
      run: |
        echo CARGO_PROFILE_RELEASE_STRIP=none >>"$GITHUB_ENV"
        echo MATURIN_STRIP=false >>"$GITHUB_ENV"
