# SPDX-License-Identifier: Apache-2.0
#
# Builds and tries the files of a release, and attaches them to the run. It publishes nothing.

name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    container:
      image: debian:12
      options: --init --shm-size 4g --privileged # QEMU is registered in a user namespace
    steps:
      - run: apt-get update -q && apt-get install -y -q bzip2 ca-certificates git
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD"
      - uses: ./.github/actions/tools
      - run: sh scripts/release.sh /tmp/release
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: release
          path: |
            /tmp/release/dist
            /tmp/release/*.log
