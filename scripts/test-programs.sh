#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Installs the programs that tests need and Debian lacks, MinIO and Helm, from conda-forge into
# build/test-programs. tests/python/programs.py finds them there. Without micromamba on PATH this
# installs nothing, and those tests are skipped.

set -eu

cd "$(dirname "$0")/.."
prefix=$PWD/build/test-programs
PATH=$PATH:$prefix/bin
if command -v minio >/dev/null && command -v helm >/dev/null; then
    exit 0
fi
if ! command -v micromamba >/dev/null; then
    echo "test-programs.sh: there is no micromamba, so the tests with MinIO and Helm are skipped" >&2
    exit 0
fi
micromamba create -q -y -p "$prefix" -c conda-forge minio-server kubernetes-helm
