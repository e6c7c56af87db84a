# SPDX-License-Identifier: Apache-2.0
#
# No dependency has an upper bound, so a new release of one can break Tessera at any time.

name: newest

on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  newest:
    runs-on: ubuntu-latest
    timeout-minutes: 60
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
      - run: sh scripts/check.sh newest nogil
