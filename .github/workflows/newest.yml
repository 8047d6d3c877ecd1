# All checks and tests, with the newest versions that pyproject.toml allows.
name: Newest dependencies

on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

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
        env:
          CONSTRAINTS: /dev/null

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
        env:
          CONSTRAINTS: /dev/null
