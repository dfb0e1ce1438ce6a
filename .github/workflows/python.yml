# Builds and tests the Python wheels for each platform. Publishes them for a tag.
#
# One abi3 wheel for each platform works with every CPython from 3.10 on. Free-threaded CPython needs a wheel for its
# version: the crate numpy reads fields of arrays, and their place is not part of the stable ABI abi3t.
name: python

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

# A check is inlined across all crates. For users who build the package it would take too long.
env:
  CARGO_PROFILE_RELEASE_LTO: fat

jobs:
  linux:
    runs-on: ${{ matrix.arch == 'aarch64' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    strategy:
      matrix:
        arch: [x86_64, aarch64, armv7, ppc64le, s390x]
        libc: [manylinux2014, musllinux_1_2]
        exclude:
          - { arch: ppc64le, libc: musllinux_1_2 }
          - { arch: s390x, libc: musllinux_1_2 }
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with: { python-version: "3.13" }
      - name: One wheel for every CPython
        uses: PyO3/maturin-action@v1
        with:
          working-directory: python
          target: ${{ matrix.arch }}
          manylinux: ${{ matrix.libc }}
          docker-options: --env CARGO_PROFILE_RELEASE_LTO
          args: --release --locked --out dist
      - name: A wheel for free-threaded CPython
        uses: PyO3/maturin-action@v1
        with:
          working-directory: python
          target: ${{ matrix.arch }}
          manylinux: ${{ matrix.libc }}
          docker-options: --env CARGO_PROFILE_RELEASE_LTO
          args: --release --locked --features pyo3/macros --interpreter python3.14t --out dist
      - if: matrix.libc == 'manylinux2014' && (matrix.arch == 'x86_64' || matrix.arch == 'aarch64')
        name: Run what was built
        run: |
          pip install --no-index --no-deps python/dist/*abi3*.whl
          cd python/tests && python smoke.py "$(python -c 'import site; print(site.getsitepackages()[0])')"
      - uses: actions/upload-artifact@v7
        with: { name: "wheels-${{ matrix.libc }}-${{ matrix.arch }}", path: python/dist }

  desktop:
    runs-on: ${{ matrix.runner }}
    strategy:
      matrix:
        runner: [macos-15, macos-15-intel, windows-2025, windows-11-arm]
        python: ["3.13", "3.14t"]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with: { python-version: "${{ matrix.python }}" }
      - uses: PyO3/maturin-action@v1
        with:
          working-directory: python
          args: --release --locked --interpreter python --out dist ${{ matrix.python == '3.14t' && '--features pyo3/macros' || '' }}
      - name: Run what was built
        shell: bash
        run: |
          pip install --no-index --no-deps python/dist/*.whl
          cd python/tests && python smoke.py "$(python -c 'import sysconfig; print(sysconfig.get_path("purelib"))')"
      - uses: actions/upload-artifact@v7
        with: { name: "wheels-${{ matrix.runner }}-${{ matrix.python }}", path: python/dist }

  threads:
    # Threads run in parallel here, so all tests run on free-threaded CPython too.
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with: { python-version: "3.14t" }
      - run: make tools FOR="test-python test-postgres"
      - run: pip install --requirement python/requirements.txt
      - run: maturin build --release --locked --features pyo3/macros --interpreter python --out dist
        working-directory: python
      - run: |
          pip install --no-index --no-deps dist/*.whl
          pytest tests --ignore tests/test_installation.py --ignore tests/test_older.py
        working-directory: python

  sdist:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: PyO3/maturin-action@v1
        with: { working-directory: python, command: sdist, args: --out dist }
      - uses: actions/upload-artifact@v7
        with: { name: sdist, path: python/dist }

  publish:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: [linux, desktop, threads, sdist]
    runs-on: ubuntu-24.04
    environment: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with: { path: dist, merge-multiple: true }
      - uses: pypa/gh-action-pypi-publish@release/v1
