#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Writes a self-contained wheel to dist/. It runs on x86-64, and needs micromamba and the network.
#
#   scripts/wheel.sh [x86_64 | aarch64] [PIP-ARGUMENT]...
#
# The wheel for x86-64, the default, needs neither root nor a compiler: the toolchain and the
# libraries come from conda-forge, and stay in build/wheel for the next run. The script tries it.
#
# The wheel for AArch64 is cross-compiled on Debian 12 with its Clang 22, and contains Debian's
# libraries. scripts/aarch64.sh tries it.

set -eu

cd "$(dirname "$0")/.."
machine=${1:-x86_64}
[ $# -eq 0 ] || shift
case $machine in
x86_64) work=$PWD/build/wheel ;;
aarch64) work=$PWD/build/aarch64/wheel ;;
*)
    echo "usage: scripts/wheel.sh [x86_64 | aarch64] [PIP-ARGUMENT]..." >&2
    exit 2
    ;;
esac
if [ "$(uname -sm)" != "Linux x86_64" ]; then
    echo "wheel.sh: wheels are built on Linux on x86-64; elsewhere, use 'pip install .'" >&2
    exit 1
fi
if ! command -v micromamba >/dev/null; then
    echo "wheel.sh: micromamba is not on PATH; see docs/start/install.md" >&2
    exit 1
fi

tools=$work/tools
# Some libraries read configuration files and plug-ins below the prefix that they were installed
# for. That must not be a directory that another user of the wheel's machine could create.
prefix=/opt/tessera-array
libraries=$work/root$prefix

create()
{
    micromamba create --quiet --yes --root-prefix "$work/conda" --override-channels \
        --channel conda-forge "$@"
}

install_tools()
{
    create --prefix "$tools" "$@" 'cmake>=4.4' ninja patchelf python=3.14 pip
    "$tools/bin/python" -m pip install --quiet --root-user-action ignore \
        auditwheel==6.8.2 scikit-build-core==1.2.1 wheel
}

install_x86_64()
{
    install_tools gcc_linux-64=16 gxx_linux-64=16 sysroot_linux-64=2.28 pkg-config
    # Later builds of ZeroMQ and LERC need a newer libstdc++ than manylinux_2_28 has, and later
    # builds of libcurl need ICU, which would double the size of the wheel.
    create --prefix "$libraries" --relocate-prefix "$prefix" \
        'zeromq=4.3.4=h9c3ff4c_1' 'libcurl=8.21.0=hcf29cc6_*' 'hdf5=1.14.6=nompi*' \
        'openblas=0.3.34=pthreads*' blosc=1.21 bzip2=1.0 expat=2 jansson=2 libdeflate=1 liblapacke \
        liblzf liblzma-devel=5 libmicrohttpd=1 libzip=1 lz4-c=1 openssl=3 sleef=3 xbyak=7 \
        xxhash=0.8 libtiff=4.7 'lerc=4.0.0=h27087fc_0' libutf8proc=2 zlib=1 zstd=1.5
}

install_aarch64()
{
    install_tools
}

# Builds the wheel for a platform tag, and copies the libraries into it. pip gets the other arguments.
build()
{
    platform=$1
    shift
    # The extension runs on all later versions of Python only if it is built with the headers of 3.14.
    rm -rf "$work/linked" "$work/repaired"
    python -m pip wheel --no-build-isolation --no-deps --wheel-dir "$work/linked" \
        -C build-dir="$work/cmake" -C cmake.define.TESSERA_BUNDLE=ON -C wheel.py-api=cp314 "$@" .
    auditwheel repair --plat "$platform" --only-plat --wheel-dir "$work/repaired" "$work"/linked/*.whl
}

build_x86_64()
{
    export CC="$tools/bin/x86_64-conda-linux-gnu-gcc" LDFLAGS="-Wl,-rpath,$libraries/lib"
    export CXX="$tools/bin/x86_64-conda-linux-gnu-g++"
    export PKG_CONFIG="$tools/bin/pkg-config.bin" PKG_CONFIG_LIBDIR="$libraries/lib/pkgconfig"
    export PKG_CONFIG_SYSROOT_DIR="$work/root"
    build manylinux_2_28_x86_64 -C cmake.define.CMAKE_PREFIX_PATH="$libraries" "$@"
    python scripts/wheel_licenses.py "$work"/repaired/*.whl dist conda "$libraries" \
        "$work/cmake/_deps/czmq-src"

    rm -rf "$work/trial"
    python -m venv "$work/trial"
    "$work/trial/bin/pip" install --quiet "dist/$(basename "$work"/repaired/*.whl)"
    "$work/trial/bin/python" tests/python/installed.py --bundled
}

build_aarch64()
{
    sh scripts/install-deps.sh aarch64
    sh scripts/aarch64-root.sh
    root=$PWD/build/aarch64/root
    export _PYTHON_HOST_PLATFORM=linux-aarch64
    export AUDITWHEEL_LD_LIBRARY_PATH="$root/usr/lib/aarch64-linux-gnu:$root/lib/aarch64-linux-gnu"
    # The extension is compiled with this machine's headers of Python, whose stable ABI is the same.
    # For another machine, auditwheel accepts no tag, but finds the oldest one that fits.
    build auto -C cmake.define.CMAKE_TOOLCHAIN_FILE="$PWD/cmake/aarch64.cmake" \
        -C cmake.define.TESSERA_ROOT="$root" "$@"
    python scripts/wheel_licenses.py "$work"/repaired/*.whl dist debian build/aarch64
}

if ! cmp -s scripts/wheel.sh "$work/installed"; then
    rm -rf "$tools" "$work/root" "$work/cmake"
    "install_$machine"
    cp scripts/wheel.sh "$work/installed"
fi

unset CFLAGS CXXFLAGS CPPFLAGS LDFLAGS CMAKE_ARGS CPATH LIBRARY_PATH LD_LIBRARY_PATH PKG_CONFIG_PATH PYTHONPATH
PATH=$tools/bin:$PATH
mkdir -p dist
"build_$machine" "$@"
