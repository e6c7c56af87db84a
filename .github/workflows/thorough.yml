# SPDX-License-Identifier: Apache-2.0
#
# The slow tests, which .ci/run leaves out.

name: thorough

on:
  schedule:
    - cron: "43 2 * * 3"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  thorough:
    runs-on: ubuntu-latest
    timeout-minutes: 180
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
      - run: sh scripts/check.sh thorough programs
