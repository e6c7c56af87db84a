# SPDX-License-Identifier: Apache-2.0
#
# The checks of every change, on both supported releases of Debian.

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
          fetch-depth: 0 # some checks look at what has changed since .ci/checked
      - run: git config --global --add safe.directory "$PWD"
      - uses: ./.github/actions/tools
      - uses: actions/cache@v4
        with:
          path: ~/.cache/ccache
          key: ccache-${{ matrix.debian }}-${{ github.sha }}
          restore-keys: ccache-${{ matrix.debian }}-
      - run: .ci/run
