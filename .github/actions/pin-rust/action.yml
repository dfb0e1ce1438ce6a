name: pin-rust
description: >-
  Selects the Rust version of releases for the rest of the job. Runners follow stable, whose next version could add a
  warning or exceed a size bound.

runs:
  using: composite
  steps:
    - shell: bash
      run: |
        rustup toolchain install 1.100 --profile minimal --no-self-update
        rustup default 1.100
