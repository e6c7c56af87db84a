#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Installs the programs that checks need and Debian lacks, MinIO, Helm and actionlint, from conda-forge
# into build/test-programs. tests/python/programs.py finds them there. It needs micromamba.

set -eu

cd "$(dirname "$0")/.."
prefix=$PWD/build/test-programs
[ -x "$prefix/bin/actionlint" ] ||
    micromamba create -q -y -p "$prefix" --override-channels -c conda-forge \
        actionlint kubernetes-helm minio-server
