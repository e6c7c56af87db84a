#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Makes an environment with other releases of the libraries that the Python package works with:
#
#   sh scripts/python-releases.sh newest    build/python-newest, anew each time; needs micromamba
#   sh scripts/python-releases.sh free-threaded    likewise, for a Python without the GIL
#
# tests/python/run.sh runs tests in them, given the option of the same name.

set -eu

cd "$(dirname "$0")/.."

# Compiling every module would take longer than the tests, so warm_up compiles those that they use.
install()
{
    "$env/bin/python" -m pip install --quiet --disable-pip-version-check --no-compile "$@"
}

warm_up()
{
    PYTHONDONTWRITEBYTECODE='' "$env/bin/python" -c \
        'import dask.array, flox.xarray, netCDF4, pytest, scipy.interpolate, xarray, zarr'
}

make_from_conda()
{
    if ! command -v micromamba >/dev/null; then
        echo "python-releases.sh: this Python comes from conda-forge, which needs micromamba" >&2
        exit 1
    fi
    rm -rf "$env"
    micromamba create -q -y -p "$PWD/$env" --override-channels -c conda-forge "$1" pip
}

make_newest()
{
    make_from_conda python
    install --only-binary :all: numpy xarray dask flox zarr pyyaml cloudpickle bottleneck fsspec \
        netCDF4 pytest scipy
    warm_up
    "$env/bin/python" --version
    "$env/bin/python" -m pip freeze
}

# Few libraries have wheels for it.
make_free_threaded()
{
    make_from_conda python-freethreading
    install --only-binary :all: numpy cloudpickle pyyaml pytest scipy xarray dask
    "$env/bin/python" -VV
    "$env/bin/python" -m pip freeze
}

env=build/python-${1:-}
mkdir -p build
case ${1:-} in
newest) make_newest ;;
free-threaded) make_free_threaded ;;
*)
    echo "usage: python-releases.sh newest|free-threaded" >&2
    exit 2
    ;;
esac
