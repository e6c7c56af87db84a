#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Builds the wheel for AArch64 and checks it under QEMU: the C tests of the layers that compute, the
# bits of results against those of x86-64, and a sample of the Python tests.
#
#   sh scripts/aarch64.sh
#
# It needs what `scripts/wheel.sh aarch64` needs, and Linux 6.7. It also builds the preset `quick`.

set -eu

cd "$(dirname "$0")/.."
source=$PWD
home=$source/build/aarch64
tools=$home/wheel/tools/bin
python=$home/python/env/bin/python
packages=$home/python/env/lib/python3.14/site-packages

# Runs a command so that it and its children can start AArch64 programs, with the libraries under $1.
# QEMU is registered only in a new user namespace, whose network has only loopback. The libraries are
# laid over /usr/lib there, because QEMU's option -L would also redirect a program that opens /.
emulated()
{
    # The rule matches an executable or a shared object (2 or 3) for the ELF machine 0xb7. P keeps argv[0].
    rule=":aarch64:M:16:\\x02\\x00\\xb7\\x00:\\xfe\\xff\\xff\\xff:$(command -v qemu-aarch64):P"
    # The command must not appear to be root, whose privileges it lacks there.
    user=$(id -u)
    [ "$user" != 0 ] || user=65534
    root=$1
    shift
    # The default processor has features that are slow to emulate, and that Tessera does not use.
    # shellcheck disable=SC2016
    QEMU_CPU=neoverse-n1 unshare --map-root-user --mount --net sh -ec '
        ip link set lo up
        mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
        printf %s "$0" >/proc/sys/fs/binfmt_misc/register
        mount -t overlay -o "lowerdir=/usr/lib:$1/lib:$1/usr/lib" none /usr/lib
        shift
        exec "$@"' "$rule" "$root" unshare --map-user="$user" --map-group="$user" "$@"
}

# The tests share the build of the wheel. Criterion's runner does not work under QEMU.
build_wheel()
{
    sh scripts/wheel.sh aarch64 -C cmake.define.TESSERA_TESTS=ON -C cmake.define.TESSERA_WERROR=ON \
        -C cmake.define.TESSERA_PLAIN_TESTS=ON -C cmake.define.TESSERA_BENCH=ON \
        -C cmake.define.TESSERA_EXAMPLES=ON
}

test_library()
{
    unit='angle|arena|buf|checksum|dtype|geometry|grid|index_map|kernel_.*|exec_.*|map|op|program.*|table|vec'
    api='complex|copy_to|dlpack|fft|floats|half|ndimage|random|scan|sort|store'
    "$tools/cmake" --build "$home/wheel/cmake" -j "$(nproc)" --target unit_tests api_tests
    emulated "$home/root" "$tools/ctest" --test-dir "$home/wheel/cmake" --output-on-failure \
        -j "$(nproc)" -R "^(unit[.]($unit)|api[.]($api))\$"
}

# The packages of the sample have the versions of the other tests.
install_wheel()
{
    names='cftime|cloudpickle|dask|h5netcdf|h5py|hypothesis|ml_dtypes|netcdf4|numcodecs|numpy|pytest.*|pyyaml|scipy|xarray|zarr'
    emulated "$home/python/root" "$home/python/conda/bin/python" -m venv --clear --without-pip \
        "$home/python/env"
    grep -iE "^($names)==" tests/python/requirements.txt >"$home/python/requirements.txt"
    "$tools/pip" install --quiet --root-user-action ignore --target "$packages" --only-binary :all: \
        --platform manylinux_2_35_aarch64 --platform manylinux_2_28_aarch64 \
        --platform manylinux2014_aarch64 -r "$home/python/requirements.txt" certifi
    emulated "$home/python/root" "$tools/pip" --python "$python" install --quiet --no-index \
        --no-deps --no-compile "dist/$(basename "$home"/wheel/repaired/*.whl)"
    "$tools/python" -m compileall -q "$packages/tessera"
    emulated "$home/python/root" "$python" tests/python/installed.py --bundled
}

compare_bits()
{
    sh scripts/install-deps.sh test
    sh scripts/python-env.sh
    cmake --preset quick
    cmake --build --preset quick --target python_package
    site=$source/build/test/site/python-env
    build/python-env/bin/python tests/python/unpack.py "$source/build/test" "$site"
    PYTHONPATH=$site build/python-env/bin/python tests/python/processor_bits.py write "$home/bits.pickle"
    emulated "$home/python/root" "$python" tests/python/processor_bits.py compare "$home/bits.pickle"
}

test_package()
{
    # Tests that call the C library look for it in the layout of a build tree.
    ln -sfn . "$packages/tessera/lib"
    ln -sf "$packages"/tessera/libtessera.so.* "$packages/tessera/libtessera.so"
    cd tests/python
    export PYTHONDONTWRITEBYTECODE=1 OPENBLAS_NUM_THREADS=1 TESSERA_BIN="$packages/tessera/bin"
    emulated "$home/python/root" "$python" -m pytest -q array/classes/test_conversions.py \
        array/classes/test_dlpack.py array/classes/test_everywhere.py array/encodings/test_half.py \
        engine/interface/test_c_calendar.py engine/interface/test_c_series.py \
        engine/interface/test_missing.py engine/interface/test_netcdf_writer.py \
        compat/writers/test_xarray_to_netcdf.py
}

build_wheel
test_library
install_wheel
compare_bits
test_package
