# All checks and tests, with the versions of constraints.txt.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  # README's test command, with nothing else installed.
  newcomer:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container:
      image: python:3.14-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      - run: ./scripts/test

  test:
    needs: newcomer
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # .ci/run installs programs by their names in Debian 12.
    container:
      image: python:3.14-bookworm
      options: --init --shm-size 1g --privileged  # for emulated devices and their networks
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # for the code of earlier releases
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v3  # for programs that Debian 12 lacks
      - run: .ci/run --all

  # What .ci/run tests under Wine and in an imitation of macOS, on the real systems.
  laptop:
    strategy:
      fail-fast: false
      matrix:
        system: [windows-2025, macos-15]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: python -m pip install --constraint constraints.txt --editable . pytest pytest-timeout pytest-trio
      # The fixtures of the other tests need Linux.
      - run: python -m pytest --noconftest -m "soak or not soak" tests/systems/test_laptop.py
