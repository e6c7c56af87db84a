#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Installs MinIO from conda-forge into build/s3-server, where tests/python/test_minio.py finds it.
# This needs micromamba on PATH, unless minio is there already.

set -eu

cd "$(dirname "$0")/.."
if ! command -v minio >/dev/null && [ ! -x build/s3-server/bin/minio ]; then
    micromamba create -q -y -p "$PWD/build/s3-server" -c conda-forge minio-server
fi
