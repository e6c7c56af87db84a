# SPDX-License-Identifier: Apache-2.0
#
# All checks. No dependency has an upper bound, so a new release of one can break Tessera at any time.

name: weekly

on:
  schedule:
    - cron: "43 2 * * 3"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    container:
      image: debian:12
      options: --init --shm-size 4g --privileged # the tests of several hosts make namespaces
    steps:
      - run: apt-get update -q && apt-get install -y -q bzip2 ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # some checks look at what has changed since .ci/checked
      - run: git config --global --add safe.directory "$PWD"
      - uses: ./.github/actions/tools
      - run: sh scripts/check.sh
