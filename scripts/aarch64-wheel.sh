#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Builds the wheel for AArch64, and tests it under QEMU:
#
#   scripts/aarch64-wheel.sh [PYTEST-ARGUMENT]...       (without any, a sample of the Python tests)
#
# It also compares the bits of results with those of x86-64, for which it builds the preset `test`.

set -eu

cd "$(dirname "$0")/.."
source=$PWD
home=$source/build/aarch64
env=$home/python/env
packages=$env/lib/python3.11/site-packages
[ $# -gt 0 ] || set -- array/classes/test_conversions.py array/classes/test_dlpack.py \
    array/classes/test_everywhere.py array/encodings/test_half.py \
    engine/interface/test_c_calendar.py engine/interface/test_c_series.py \
    engine/interface/test_missing.py engine/interface/test_netcdf_writer.py \
    compat/writers/test_xarray_to_netcdf.py

emulated()
{
    sh "$source/scripts/with-aarch64.sh" "$home/python/root" "$@"
}

# The packages that the sample needs, in the versions of the other tests.
wanted=$(grep -iE '^(cftime|cloudpickle|dask|h5netcdf|h5py|hypothesis|ml_dtypes|netcdf4|numcodecs|numpy|pytest|pyyaml|scipy|xarray|zarr)==' \
    tests/python/requirements.txt)

sh scripts/wheel.sh aarch64
if [ "$(cat "$env/installed" 2>/dev/null)" != "$wanted" ]; then
    emulated "$home/python/root/usr/bin/python3.11" -m venv --clear --without-pip "$env"
    echo "$wanted" >"$env/requirements.txt"
    "$home/wheel/tools/bin/pip" install --quiet --root-user-action ignore --target "$packages" \
        --only-binary :all: --platform manylinux_2_28_aarch64 --platform manylinux2014_aarch64 \
        -r "$env/requirements.txt"
    echo "$wanted" >"$env/installed"
fi
emulated "$home/wheel/tools/bin/pip" --python "$env/bin/python" install --quiet --no-index \
    --no-deps --no-compile --force-reinstall "dist/$(basename "$home"/wheel/repaired/*.whl)"
"$home/wheel/tools/bin/python" -m compileall -q "$packages/tessera" "$home/python/root/usr/lib/python3.11"
emulated "$env/bin/python" tests/python/installed.py --bundled

sh scripts/python-env.sh
cmake --preset test
cmake --build --preset test --target python_package
site=$source/build/test/site/python-env
build/python-env/bin/python tests/python/unpack.py "$source/build/test" "$site"
PYTHONPATH=$site build/python-env/bin/python tests/python/processor_bits.py write "$home/bits.pickle"
emulated "$env/bin/python" tests/python/processor_bits.py compare "$home/bits.pickle"

# Tests that call the C library look for it in the layout of a build tree.
ln -sfn . "$packages/tessera/lib"
ln -sf "$packages"/tessera/libtessera.so.* "$packages/tessera/libtessera.so"
cd tests/python
export PYTHONDONTWRITEBYTECODE=1 OPENBLAS_NUM_THREADS=1 TESSERA_BIN="$packages/tessera/bin"
emulated "$env/bin/python" -m pytest -q "$@"
