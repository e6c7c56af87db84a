#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Installs MinIO from conda-forge into build/s3-server, where tests/python/test_minio.py finds it.
# Without micromamba on PATH it installs nothing, and those tests are skipped.

set -eu

cd "$(dirname "$0")/.."
if command -v minio >/dev/null || [ -x build/s3-server/bin/minio ]; then
    exit 0
fi
if ! command -v micromamba >/dev/null; then
    echo "s3-server.sh: there is no micromamba, so the tests with MinIO are skipped" >&2
    exit 0
fi
micromamba create -q -y -p "$PWD/build/s3-server" -c conda-forge minio-server
