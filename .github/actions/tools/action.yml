# SPDX-License-Identifier: Apache-2.0

name: tools
description: Puts micromamba, GCC, CMake and Python from conda-forge on PATH.

runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - run: sh scripts/install-tools.sh /opt/tools && echo /opt/tools/bin >>"$GITHUB_PATH"
      shell: sh
