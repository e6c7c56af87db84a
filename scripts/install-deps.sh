#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Makes sure that the system has what the named groups need. The default group is `build`.
#
#   sh scripts/install-deps.sh [build] [python] [test] [check] [aarch64] [emulator] [package] [docs] [bench]
#
# On Debian and the systems that derive from it, the script installs the missing packages, through
# sudo unless you are root. If nothing is missing, it needs no rights. Where it cannot install them,
# it asks CMake whether the libraries are there anyway. If they are not, it says what to install and
# exits with status 3.

set -eu

# Debian's packages. Generated code needs g++ and Xbyak. The tests of headers and bindings need g++
# and gfortran.
packages_of()
{
    case $1 in
    build)
        echo gcc libc6-dev 'cmake>=3.25' ninja-build pkgconf libzmq3-dev libczmq-dev \
            libopenblas-dev liblapacke-dev libsleef-dev libjansson-dev libxxhash-dev libmicrohttpd-dev
        echo libzstd-dev libblosc-dev liblz4-dev libdeflate-dev libbz2-dev liblzma-dev zlib1g-dev \
            liblzf-dev 'libcurl4-openssl-dev>=7.85' libhdf5-dev libzip-dev 'libssl-dev>=3' \
            libutf8proc-dev 'libtiff-dev>=4.5'
        [ "$(uname -m)" != x86_64 ] || echo g++ libxbyak-dev
        ;;
    python)
        packages_of build
        echo 'python3-dev>=3.11' python3-venv
        ;;
    test)
        packages_of python
        echo ccache g++ gfortran make dpkg-dev file libcriterion-dev python3-numpy python3-cloudpickle
        echo python3-yaml hdf5-filter-plugin openssl iproute2 graphviz openmpi-bin redis-server tzdata
        echo libdlpack-dev netcdf-bin cdo git
        ;;
    check)
        packages_of test
        echo clang libclang-rt-dev clang-tidy-22 clang-format-22 valgrind chromium doxygen
        ;;
    aarch64)
        packages_of test
        echo gcc-aarch64-linux-gnu qemu-user
        ;;
    emulator)
        echo qemu-user
        ;;
    package)
        packages_of build
        echo dpkg-dev file
        ;;
    docs)
        packages_of python
        echo doxygen
        ;;
    bench)
        packages_of python
        echo cdo openmpi-bin redis-server
        ;;
    *)
        echo "install-deps.sh: no group is called $1; there are build, python, test, check, aarch64, emulator, package, docs, bench" >&2
        exit 2
        ;;
    esac
}

# The argument is NAME or NAME>=VERSION.
is_installed()
{
    found=$(dpkg-query -W -f '${db:Status-Status} ${Version}\n' "${1%>=*}" 2>/dev/null |
        sed -n '/^installed /{s///p;q}')
    case $1 in
    *'>='*) dpkg --compare-versions "$found" ge "${1#*>=}" ;;
    *) [ -n "$found" ] ;;
    esac
}

as_root()
{
    if [ "$(id -u)" -eq 0 ]; then
        DEBIAN_FRONTEND=noninteractive "$@"
    else
        sudo DEBIAN_FRONTEND=noninteractive "$@"
    fi
}

# If this fails, `reason` says why. apt installs nothing unless it has every package in a version
# that is new enough.
install_with_apt()
{
    reason="this system does not use apt"
    command -v apt-get >/dev/null || return 1
    missing=$(for package in $wanted; do is_installed "$package" || echo "$package"; done |
        sort -u | sed 's/>=\(.*\)/ (>= \1)/' | paste -s -d , -)
    [ -n "$missing" ] || return 0

    reason="you are not root, and sudo is not available"
    as_root true 2>/dev/null || return 1
    reason="apt does not offer all of them, or only versions that are too old"
    as_root apt-get update -q || true
    apt-get satisfy -qq --simulate --no-install-recommends "$missing" >/dev/null || return 1
    echo "installing: $missing"
    as_root apt-get satisfy -y -q --no-install-recommends "$missing" || exit 1
}

# Prints CMake's complaint if it cannot configure the project.
cmake_finds_libraries()
(
    room=$(mktemp -d)
    trap 'rm -rf "$room"' EXIT
    case $wanted in
    *python3-dev*) python=ON ;;
    *) python=OFF ;;
    esac
    cmake -S "$(dirname "$0")/.." -B "$room" -G Ninja -DTESSERA_PYTHON=$python -DTESSERA_TESTS=OFF \
        -DTESSERA_BENCH=OFF -DTESSERA_EXAMPLES=OFF >"$room/log" 2>&1 && return
    sed -n '/not found\|CMake Error/,$p' "$room/log" | head -n 12 | sed 's/^/    /'
    return 1
)

list_wanted()
{
    echo "$wanted" | tr '\n' ' ' | fold -s -w 92 | sed 's/^/    /'
    echo
}

wanted=$(for group in "${@:-build}"; do packages_of "$group" || exit; done)
if [ -e "${CONDA_PREFIX:-/nonexistent}/lib/pkgconfig/sleef.pc" ] || install_with_apt; then
    exit 0
fi

exec >&2
echo "Tessera's dependencies cannot be installed, because $reason."
if complaint=$(cmake_finds_libraries); then
    echo "The libraries are already present, so the build can continue."
    exit 0
fi
echo "The build would fail:"
echo "$complaint"
echo "With micromamba, mamba or conda, the libraries can come from conda-forge. Without one of these,"
echo "install the following Debian packages or their counterparts (see docs/start/install.md):"
list_wanted
exit 3
