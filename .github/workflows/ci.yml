# SPDX-License-Identifier: Apache-2.0
#
# The tests and the linters, on both supported releases of Debian, and a short run under sanitizers.

name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
    runs-on: ubuntu-latest
    timeout-minutes: 45
    container:
      image: debian:${{ matrix.debian }}
      options: --init --shm-size 4g
    steps:
      - run: apt-get update -q && apt-get install -y -q bzip2 ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # clang-tidy looks at what has changed since .ci/linted
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run

  sanitize:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container:
      image: debian:12
      options: --init --shm-size 4g
    steps:
      - run: apt-get update -q && apt-get install -y -q bzip2 ca-certificates git
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: sh scripts/check.sh sanitize
