#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Installs what tests/python/array/io/servers/isolated_clouds.py needs: MinIO, Azurite and fake-gcs-server, and the
# environment build/python-cloud with fsspec's file systems for them. It needs micromamba, npm and Go.

set -eu

cd "$(dirname "$0")/.."
servers=$PWD/build/cloud-servers
env=build/python-cloud
sh scripts/test-programs.sh
[ -x "$servers/node_modules/.bin/azurite-blob" ] ||
    npm install --silent --ignore-scripts --prefix "$servers" azurite@3.37.0
[ -x "$servers/bin/fake-gcs-server" ] ||
    GOBIN=$servers/bin go install github.com/fsouza/fake-gcs-server@v1.56.1
rm -rf "$env"
"python$(cat .python-version)" -m venv "$env"
# Constraints cannot have extras.
sed 's/\[.*\]//' tests/python/requirements.txt >"$env/constraints.txt"
"$env/bin/python" -m pip install --quiet --disable-pip-version-check -c "$env/constraints.txt" \
    adlfs==2026.8.0 dask gcsfs h5py hypothesis ml_dtypes pytest s3fs scipy xarray zarr
